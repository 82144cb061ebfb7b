export { ConsulApi, type ConsulApiOptions, notServed } from "./consul-api.ts";
export { parseJson } from "./consul-json.ts";
export {
  type CheckRegistration,
  parseCheck,
  parseService,
  type ServiceRegistration,
} from "./registration.ts";
export { type Caller, finds, findsOn } from "./acl/caller.ts";
