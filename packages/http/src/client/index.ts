export { exchange, readText } from "./exchange.ts";
export { connectionReason, isUnverified, LateError, reasonOf } from "./failure.ts";
export { agentFor, proxyFor, unusedProxyWarning } from "./proxy.ts";
export type { Reach } from "./reach.ts";
export { type HttpRequest, type HttpResponse, retryAfterMillis, send } from "./send.ts";
export { reachProblem, reachSettings, type ReachValues, toReachAndRest } from "./settings.ts";
export { withTimeLimit } from "./time-limit.ts";
