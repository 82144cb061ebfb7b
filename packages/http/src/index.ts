export { readBody, readJson, type Schema } from "./body.ts";
export { exchange, readText } from "./client/exchange.ts";
export { connectionReason, isUnverified, LateError, reasonOf } from "./client/failure.ts";
export { agentFor, proxyFor, unusedProxyWarning } from "./client/proxy.ts";
export type { Reach } from "./client/reach.ts";
export { type HttpRequest, type HttpResponse, retryAfterMillis, send } from "./client/send.ts";
export {
  reachProblem,
  reachSettings,
  type ReachValues,
  toReachAndRest,
} from "./client/settings.ts";
export { credentialsOf } from "./credentials.ts";
export { createApp } from "./express.ts";
export {
  admitRequest,
  guardOf,
  type GuardOptions,
  type GuardSettings,
  pageGuardOf,
  securityHeaders,
} from "./guard.ts";
export { healthRoutes } from "./health-routes.ts";
export { HttpError } from "./http-error.ts";
export { jsonLimitProblem } from "./json-limits.ts";
export { HttpListener } from "./listener.ts";
export { decodePath } from "./paths.ts";
export { PreparedResponse } from "./prepared-response.ts";
export { respondWithJson, respondWithText, toSendable } from "./respond.ts";
export {
  type Access,
  anyone,
  type Call,
  type Method,
  type Route,
  route,
  type RouteTable,
  type Target,
  targetOf,
} from "./route.ts";
export { createRouter } from "./router.ts";
export type { Router } from "./router-types.ts";
export { siteRoutes } from "./site.ts";
export { storeUser } from "./store-user.ts";
