// For other packages and for tests. These names may change or go in any release.
export { authorize } from "./http/authorize.ts";
export { maxYamlBytes, readDocument } from "./http/read-document.ts";
export { inSlice } from "./in-slice.ts";
export { isRulesKey } from "./keys.ts";
