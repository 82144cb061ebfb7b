export { DelayCheck, describeDelay, type ExpressionDelay } from "./delay/delay-check.ts";
export { rawStream, type Stream } from "./delay/result-age.ts";
export { durationOf } from "./expressions/uses.ts";
