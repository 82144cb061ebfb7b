// For other packages and for tests. These names may change or go in any release.
export { CandidateIndex } from "./match/candidate-index.ts";
export { anyRoutePattern, patternOfRoutes, routeOf } from "./metric/routes.ts";
export { typeOfName } from "./metric/type-of-name.ts";
export { replicaLabelsOf, usualReplicaLabels } from "./aggregation/replica-labels.ts";
export { needsType } from "./aggregation/aggregate.ts";
export { partLabels } from "./aggregation/result-labels.ts";
