// For other packages and for tests. These names may change or go in any release.
export { familyKeyOf, familyNameOf } from "./histogram-family.ts";
