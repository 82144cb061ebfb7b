// For other packages and for tests. These names may change or go in any release.
export { type CarriedLeases, PartFollower, type PartListener } from "./parts/part-follower.ts";
export { PartTable } from "./parts/part-table.ts";
export { catalogParts, deputyCount } from "@quorate/api/internal";
export { withJsonForm } from "./json-form.ts";
export { LeaseBatches } from "./leases/lease-batches.ts";
export { holdOptionNames } from "./leases/lease.ts";
export { checkChoice, checkOptions, optionProblems, type OptionNames } from "./option-names.ts";
export { callOptionNames } from "./options.ts";
export { tlsFailureOf } from "./endpoints/connect-failure.ts";
export { type ProgramReport, programReporter } from "./program-report.ts";
export { RefusalAnnouncer } from "./identity/refusal-announcer.ts";
export { askAuthRevision, StoreGuard } from "./identity/store-guard.ts";
export { explainRefusal, FirstRead, isRefusal, type Need } from "./identity/refusal.ts";
export { acceptStore, readHistory } from "./identity/store-history.ts";
