export { type MemberFacts, readMemberFacts, readMetrics } from "./member-facts.ts";
export { awaitedVotersOf, type MemberMetrics } from "./member-metrics.ts";
export { toleranceOfMembers } from "./member-tolerance.ts";
export { replaceCommand } from "./replace-command.ts";
export { type MemberState, toleranceOf, unknownTolerance } from "./tolerance.ts";
