export { checkLinearizability } from "./check.ts";
export { formatCounterexample } from "./counterexample.ts";
export { InvalidHistoryError, isCompleted, type Operation } from "./history.ts";
export { partitionBy, type Model } from "./model.ts";
export {
  registerModel,
  type RegisterInput,
  type RegisterOutput,
  type RegisterState,
} from "./models/register.ts";
export {
  type VersionedInput,
  type VersionedOutput,
  versionedRegisterModel,
} from "./models/versioned-register.ts";
export { type MapInput, mapModel, type MapOutput, type MapStep } from "./models/map.ts";
