// For other packages and for tests. These names may change or go in any release.
export { CandidateIndex } from "./match/candidate-index.ts";
export { anyRoutePattern, patternOfRoutes, routeOf } from "./metric/routes.ts";
