export {
  hiddenSecret,
  type LinksBody,
  policyBody,
  policyShape,
  roleBody,
  tokenBody,
  tokenShape,
} from "./acl/acl-bodies.ts";
export { planNewToken, planPolicy, planTokenUpdate } from "./acl/acl-plans.ts";
export { AclRows } from "./acl/acl-rows.ts";
export { AclWriter, type Change as AclChange } from "./acl/acl-writer.ts";
export { type Caller, finds, findsOn } from "./acl/caller.ts";
export { parseHcl, parseHclAsJson } from "./acl/hcl.ts";
export {
  anonymousId,
  builtinPolicies,
  dnsId,
  hashOfSecret,
  initIdPrefix,
  managementId,
} from "./acl/records.ts";
export {
  aclRowLabel,
  type AclVerdict,
  findRevokedRows,
  RestoredAcls,
} from "./acl/restored-acls.ts";
export { parseRules } from "./acl/rules.ts";
export { userNameOf } from "./acl/token-users.ts";
export { ConsulApi, type ConsulApiOptions, notServed } from "./consul-api.ts";
export { parseJson, parseWith } from "./consul-json.ts";
export { decodeEntry, defaultKvRoot, encodeEntry, maxValueBytes } from "./kv/kv-rows.ts";
export { type Lock, Locks } from "./kv/locks.ts";
export { isPartOfLock, isSessionRow, rootOfKeyRow, unlockedRow } from "./kv/past-rows.ts";
export {
  type CheckRegistration,
  locality,
  parseCheck,
  parseService,
  type ServiceRegistration,
} from "./registration.ts";
