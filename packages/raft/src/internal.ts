// For other packages and for tests. These names may change or go in any release.
export { RaftDivergedError } from "./errors.ts";
export { voteResult } from "./quorum.ts";
