import assert from "node:assert/strict";
import { test } from "node:test";
import type { Order, Report } from "@quorate/member";
import { toOrder, toReport } from "../src/peer/recovery-frames.ts";

test("toReport and toOrder read every field that was sent", () => {
  const position = { clusterId: "a", revision: 7, appliedIndex: 8 };
  const report: Report = {
    ...{ name: "x", processId: "1", failure: "no room", isOrdered: true },
    standby: { reason: "last-copy", message: "it waits" },
    backup: { ...position, file: "x.db", atMillis: 5 },
    data: {
      ...{ ...position, memberId: "1", knownIds: ["1", "2"], generation: 4, voters: 3 },
      ...{ lastTerm: 2, lastIndex: 9, history: "terms" },
      ...{ isUnstarted: true, isVoter: true, hasLeader: true, isQuarantined: true },
    },
  };
  const order: Order = { kind: "restore", generation: 4, memberIds: ["1"], revision: 7, file: "x" };
  assert.deepEqual(toReport(report), report);
  assert.deepEqual(toOrder(order), order);
});
