export { describeCheck, failingChecks, outputOf } from "./check-text.ts";
export { changeMaintenance, changeNode, instancesWith } from "./node-change.ts";
export { openCatalog } from "./open-catalog.ts";
