// For other packages and for tests. These names may change or go in any release.
export { canAddHistograms, isFinerHistogram, limitBuckets } from "./native-histogram.ts";
export { hashLabels } from "./label-hash.ts";
