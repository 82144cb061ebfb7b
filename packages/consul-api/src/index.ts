export { ConsulApi, type ConsulApiOptions } from "./consul-api.ts";

// For other packages only. These stay because they were released; new ones go into internal.ts.
export { notServed } from "./consul-api.ts";
export { parseJson } from "./consul-json.ts";
export {
  type CheckRegistration,
  parseCheck,
  parseService,
  type ServiceRegistration,
} from "./registration.ts";
export type { Caller } from "./acl/caller.ts";
