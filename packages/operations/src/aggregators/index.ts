export { findInstances, type FoundInstance } from "./find-instances.ts";
export { type InstanceReport, readInstanceReports, readInstanceStatus } from "./instance-status.ts";
export { flattenReport, instanceTimeoutMillis, readOverview } from "./overview.ts";
export { describeExplosion, readSeriesCounts } from "./series-counts.ts";
export { budgetUsageOf, describeRejections } from "./budget-usage.ts";
export {
  findRouters,
  readRouterReports,
  readRouters,
  type RouterSummary,
  summarizeRouter,
} from "./routers.ts";
export { findRecentInstances } from "./find-instances.ts";
