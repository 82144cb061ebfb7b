import type { Mutant } from "./mutant.ts";

const history = "packages/member/src/consensus/term-history.ts";
const check = "packages/member/src/consensus/divergence-check.ts";

/** Bugs by which the last copy of a write is lost, or mixed with another history. */
export const rollbackMutants: readonly Mutant[] = [
  {
    name: "overlapping-terms-agree",
    row: "B26",
    fault: "does not see that one entry is committed in two terms",
    file: history,
    find: "one.term < next.term && one.last >= next.first",
    replace: "false",
  },
  {
    name: "reused-term-agrees",
    row: "B26",
    fault: "takes entries of the same term and index for the same after a rollback",
    file: history,
    find: "each.checksum !== checksum",
    replace: "false",
  },
  {
    name: "term-history-not-read",
    row: "B26",
    fault: "forgets the terms of the compacted log at a restart",
    file: check,
    find: "    this.#own.prepend(saved);\n",
    replace: "",
  },
  {
    name: "term-history-not-awaited",
    row: "B26",
    fault: "judges its peers before it has read its own past",
    file: "packages/member/src/peer-receiver.ts",
    find: "    if (loading === undefined) return;\n",
    replace: "    return;\n",
  },
  {
    name: "snapshot-has-no-past",
    row: "B26",
    fault: "knows no earlier terms after it has received a snapshot",
    file: check,
    find: "(leader && this.#peers.get(leader)) ?? ",
    replace: "",
  },
  {
    name: "diverged-peer-heard",
    row: "B26",
    fault: "takes the messages of a peer whose log has diverged",
    file: check,
    find: "(this.#diverged.size > 0 && this.#diverged.has(peer))",
    replace: "false",
  },
  {
    name: "majority-stops-too",
    row: "B26",
    fault: "stops for any peer whose log has diverged",
    file: check,
    find: 'if (result === "lost") this.#stop',
    replace: "this.#stop",
  },
];
