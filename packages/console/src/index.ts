// For other packages only. These stay because they were released; new ones go into internal.ts.
export type {
  Page,
  Health,
  HealthCounts,
  CatalogPage,
  CatalogState,
  ServiceNames,
  ServiceSummary,
  InstanceView,
  CheckView,
  Queue,
  QueueEntry,
  LeaseView,
  KeyList,
  KeyEntry,
  KeyVersion,
  KeyHistory,
  NamespaceSummary,
  RuleText,
  RuleProblem,
  RuleChange,
  Printed,
  Costs,
  AggregatorView,
  AccessView,
  ClusterView,
  MemberView,
  MemberFigures,
  Diagnosis,
} from "./api.ts";

/** The folder with `index.html` and the files that it loads, as the build makes them. */
export const siteFolder: string = new URL("../dist/site/", import.meta.url).href;
