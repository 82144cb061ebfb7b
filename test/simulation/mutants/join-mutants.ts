import type { Mutant } from "./mutant.ts";

const joiner = "packages/member/src/joining/joiner.ts";
const admission = "packages/member/src/joining/admission.ts";

/** Bugs of members that join by themselves. */
export const joinMutants: readonly Mutant[] = [
  {
    name: "silence-founds-cluster",
    row: "M7",
    fault: "founds a cluster of the members that respond",
    file: joiner,
    find: "    if (silent.length > 0) {",
    replace: "    if (silent.length === listed.length) {",
  },
  {
    name: "unlisted-members-ignored",
    row: "M7",
    fault: "founds a cluster although members of another one dial it",
    file: joiner,
    find: "  handleDialled(peerUrls: readonly string[]): void {",
    replace: "  handleDialled(peerUrls: readonly string[]): void {\n    return;",
  },
  {
    name: "name-evicts-member",
    row: "M9",
    fault: "replaces a member that is away for a moment by a host with its name",
    file: admission,
    find: "const absenceMillis = 60_000;",
    replace: "const absenceMillis = 0;",
  },
  {
    name: "predecessor-stays",
    row: "M8",
    fault: "never removes the member that a newcomer replaces",
    file: admission,
    find: "    for (const old of predecessors) {",
    replace: "    for (const old of predecessors.slice(1)) {",
  },
];
