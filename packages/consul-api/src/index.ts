export { ConsulApi, type ConsulApiOptions, notServed } from "./consul-api.ts";
export { parseJson } from "./consul-json.ts";
export {
  type CheckRegistration,
  parseCheck,
  parseService,
  type ServiceRegistration,
} from "./registration.ts";
export { type Caller, finds, findsOn } from "./acl/caller.ts";

// For the command that copies a Consul.
export { policyBody, roleBody, tokenBody, type LinksBody } from "./acl/acl-bodies.ts";
export { AclRows } from "./acl/acl-rows.ts";
export { AclWriter, type Change as AclChange } from "./acl/acl-writer.ts";
export { anonymousId, builtinPolicies, managementId } from "./acl/records.ts";
export { parseRules } from "./acl/rules.ts";
export { userNameOf } from "./acl/token-users.ts";
export { parseWith } from "./consul-json.ts";
export { decodeEntry, encodeEntry } from "./kv/kv-rows.ts";
