// For other packages and for tests. These names may change or go in any release.
export { finds, findsOn } from "./acl/caller.ts";
export {
  hiddenSecret,
  policyBody,
  policyShape,
  roleBody,
  tokenBody,
  tokenShape,
  type LinksBody,
} from "./acl/acl-bodies.ts";
export { planNewToken, planPolicy, planTokenUpdate } from "./acl/acl-plans.ts";
export { AclRows } from "./acl/acl-rows.ts";
export { AclWriter, type Change as AclChange } from "./acl/acl-writer.ts";
export { parseHcl } from "./acl/hcl.ts";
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
export { parseWith } from "./consul-json.ts";
export { decodeEntry, encodeEntry, maxValueBytes } from "./kv/kv-rows.ts";
export { isPartOfLock, isSessionRow, rootOfKeyRow, unlockedRow } from "./kv/past-rows.ts";
export { locality } from "./registration.ts";
export { parseHclAsJson } from "./acl/hcl.ts";
