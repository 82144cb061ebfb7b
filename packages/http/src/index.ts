export { readBody, readJson, type Schema } from "./body.ts";
export type { ConnectionLimits } from "./connection-limits.ts";
export type { Credentials } from "./credentials.ts";
export { type GuardOptions, type GuardSettings, guardOf } from "./guard.ts";
export { healthRoutes } from "./health-routes.ts";
export { HttpError } from "./http-error.ts";
export { HttpListener, type ListenTls } from "./listener.ts";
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
} from "./route.ts";
export { createRouter, type Router, type RouterOptions } from "./router.ts";
export { type StoreClient, storeUser } from "./store-user.ts";

// For other packages only. These stay because they were released; new ones go into internal.ts.
export { credentialsOf } from "./credentials.ts";
export { admitRequest, securityHeaders } from "./guard.ts";
export { type JsonLimits, jsonLimitProblem } from "./json-limits.ts";
export { PreparedResponse } from "./prepared-response.ts";
export { type Target, targetOf } from "./route.ts";
export { siteRoutes } from "./site.ts";
