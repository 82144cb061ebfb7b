// For other packages and for tests. These names may change or go in any release.
export { familyKeyOf, familyNameOf } from "./histogram-family.ts";
export { type PassCause, passCauses, type PassedDespite } from "./pass-cause.ts";
export { typeOfName } from "@quorate/rules/internal";
