export { readBody, readJson, type Schema } from "./body.ts";
export type { ConnectionLimits } from "./connection-limits.ts";
export { type Credentials, credentialsOf } from "./credentials.ts";
export {
  admitRequest,
  type GuardOptions,
  type GuardSettings,
  guardOf,
  pageGuardOf,
  securityHeaders,
} from "./guard.ts";
export { healthRoutes } from "./health-routes.ts";
export { HttpError } from "./http-error.ts";
export { type JsonLimits, jsonLimitProblem } from "./json-limits.ts";
export { HttpListener, type ListenTls } from "./listener.ts";
export { PreparedResponse } from "./prepared-response.ts";
export { respondWithJson, respondWithText } from "./respond.ts";
export {
  type Access,
  anyone,
  type Call,
  type Method,
  type Route,
  route,
  type RouteDefinition,
  type RouteTable,
  type Target,
  targetOf,
} from "./route.ts";
export { createRouter, type Router, type RouterOptions } from "./router.ts";
export { siteRoutes } from "./site.ts";
export { type StoreClient, storeUser } from "./store-user.ts";
