// For other packages and for tests. These names may change or go in any release.
export { isPlaceInQueue } from "./session-places.ts";
