// For other packages and for tests. These names may change or go in any release.
export { pageGuardOf } from "./guard.ts";
export { decodePath } from "./paths.ts";
export { targetOf } from "./route.ts";
export { toSendable } from "./respond.ts";
