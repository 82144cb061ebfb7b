import assert from "node:assert/strict";
import { test } from "node:test";
import { NodeClock, NodeTimers, noopLogger } from "@quorate/platform";
import { SimFileSystem } from "../../../test/support/sim/index.ts";
import { toLogIndex, toTerm } from "@quorate/raft";
import { TermHistory } from "../src/consensus/term-history.ts";
import type { Member } from "../src/member.ts";
import { planRecovery, type Wish } from "../src/recovery/plan.ts";
import { Recovery } from "../src/recovery/recovery.ts";
import type { DataReport, Report, Standby } from "../src/recovery/report.ts";
import { findObjection, sidesOf } from "../src/recovery/rivals.ts";

const hour = 3_600_000;

function holder(name: string, data: Partial<DataReport> = {}, reason?: Standby["reason"]): Report {
  return {
    ...{ name, standby: reason && { reason, message: "" }, backup: undefined, failure: "" },
    isOrdered: false,
    data: {
      ...{ clusterId: "a", generation: 0, isUnstarted: false, voters: 3, isVoter: true },
      ...{ hasLeader: false, isQuarantined: false, lastTerm: 2, lastIndex: 50, appliedIndex: 50 },
      ...{ memberId: name, knownIds: ["x", "y", "z"], revision: 8_113, history: "", ...data },
    },
  };
}

function empty(name: string, backup?: Partial<Report["backup"]>): Report {
  const saved = {
    file: "y-1970-01-01T03-00-00Z.db",
    atMillis: 3 * hour,
    clusterId: "a",
    revision: 9,
    appliedIndex: 9,
  };
  const standby = { reason: "joining", message: "" } as const;
  return {
    name,
    standby,
    isOrdered: false,
    data: undefined,
    backup: backup && { ...saved, ...backup },
    failure: "",
  };
}

/** The data of a log whose term 3 begins at this index. */
function term3From(index: number): Partial<DataReport> {
  const history = new TermHistory();
  history.addCommitted([
    { term: toTerm(2), index: toLogIndex(index - 1) },
    { term: toTerm(3), index: toLogIndex(index) },
  ]);
  return { history: history.encode(), lastTerm: 3, voters: 5 };
}

/**
 * The process "x", whose peer URLs lead to these reports. `events` gets its orders to them, and its
 * warnings.
 */
async function processBeside(
  peers: Record<string, Report>,
  events: string[] = [],
): Promise<Recovery> {
  const files = new SimFileSystem();
  await files.makeDirectory("/data/member");
  const own = { dataDirectory: "/data", walDirectory: undefined, name: "x", processId: "1" };
  return new Recovery(
    { ...own, peerUrls: [], joinUrls: Object.keys(peers), surveyMillis: 60_000 },
    {
      ...{ files, clock: new NodeClock(), timers: new NodeTimers() },
      logger: { ...noopLogger, warn: (_, fields) => events.push(JSON.stringify(fields)) },
      ask: (url, { order }) => {
        if (order !== undefined) events.push(`${order.kind} at ${url}`);
        return Promise.resolve({ kind: "standby", report: peers[url] });
      },
      findBackup: () => Promise.resolve(undefined),
      carryOut: () => Promise.resolve(),
    },
  );
}

/** The only member of cluster "a". */
const sole = {
  ...{ clusterId: 10n, memberId: 1n, divergedPeers: new Set(), recentHistory: "" },
  state: { store: { currentRevision: 30 }, members: { members: [], removedIds: [] } },
  status: () => ({
    configuration: { voters: [1n], votersOutgoing: [], learners: [] },
    log: { lastTerm: 2, lastIndex: 50, appliedIndex: 50 },
  }),
} as unknown as Member;

const led = { hasLeader: true };
const other = { clusterId: "b", revision: 5 };

// prettier-ignore
const plans: readonly (readonly [string, readonly Report[], RegExp, Wish?])[] = [
  ["a majority that elects", [holder("x"), holder("y")], /^well .*If none is elected.*--force-new-cluster/],
  ["the log that Raft would elect", [holder("x", { voters: 5, lastIndex: 90 }), holder("y", { voters: 5, lastTerm: 3 })], /^continue Continue with "y", revision 8,113\./],
  ["sound data before newer ones", [holder("x", { isQuarantined: true, lastIndex: 90 }), holder("y")], /Continue with "y"/],
  ["a survivor with an entry that is not committed", [holder("x", { lastIndex: 51 })], /revision 8,113, and the last entry of its log\./],
  ["a survivor whose log reaches the backup", [holder("x", { appliedIndex: 40, revision: 7 }), empty("y", { appliedIndex: 50 })], /Continue with "x", revision 7, and the last 10 entries/],
  ["a backup that is newer than a disk image", [holder("x"), empty("y", { appliedIndex: 51 })], /^restore Restore the backup of 1970-01-01 03:00:00 UTC, which "y" has.*up to 4 hours/],
  ["the backup with the highest revision", [empty("x", { atMillis: 5 * hour }), empty("y", { revision: 10 })], /which "y" has/],
  ["the first by name of equal backups, whoever plans", [empty("y", {}), empty("x", {})], /which "x" has/],
  ["nothing", [empty("x"), holder("y", { lastIndex: 0 })], /^stuck .*--backup FILE/],
  ["a leader that only a newcomer has heard, over a backup", [empty("x", {}), holder("y", { ...led, lastIndex: 0, isVoter: false })], /^well/],
  ["the cluster with more writes", [holder("x", { ...other, voters: 1 }, "other-cluster"), holder("y", {}, "other-cluster"), holder("z", {}, "other-cluster")], /^prevail Keep the cluster of "y", "z".*only on "x".*--from x/],
  ["the cluster that serves, over a last copy", [holder("x", { revision: 9_000 }, "last-copy"), holder("y", led), holder("z", led)], /^prevail Keep the cluster of "y", "z".*--from x/],
  ["a last copy that is asked for", [holder("x", {}, "last-copy"), holder("y", led), holder("z", led)], /^continue Continue with "x".*only on "y", "z"/, { source: "member", name: "x" }],
  ["the writes of a survivor that a backup overrules", [holder("x"), empty("y", { clusterId: "b", revision: 9_000 })], /^restore .*only on "x".*--from x/],
  ["two majorities with one cluster id", [holder("x", { ...led, voters: 1, knownIds: ["x"], revision: 5 }), holder("y", led), holder("z", led)], /^prevail Keep the cluster of "y", "z".*only on "x"/],
  ["a member that its cluster does not know", [holder("w", { knownIds: ["w"] }), holder("y", led), holder("z", led)], /^prevail .*only on "w"/],
  ["no majority in two members whose logs have diverged", [holder("x", { knownIds: ["x", "z"], revision: 9_000 }), holder("y", { knownIds: ["y", "z"] })], /^continue Continue with "x".*only on "y".*--from y/],
  ["a diverged log that only a third member links to the survivor", [holder("x", { voters: 5, knownIds: ["x", "z"], lastTerm: 3 }), holder("y", { voters: 5, knownIds: ["y", "z"] }), holder("z", { voters: 5 }, "unusable-data")], /^continue Continue with "x".*only on "y", "z".*--from y/],
  ["no majority in diverged logs that only a shorter log links", [holder("x", { voters: 5, knownIds: ["x", "z"], lastTerm: 3 }), holder("y", { voters: 5, knownIds: ["y", "z"] }), holder("z", { voters: 5, lastIndex: 9 })], /^continue Continue with "x".*only on "y", "z"/],
  ["no majority with a member whose removal is in the longest log", [holder("x", { voters: 2, knownIds: ["x", "z"], lastIndex: 51 }), holder("y")], /^continue Continue with "x"/],
  ["a log that ends in another term than the survivor's", [holder("x", { lastTerm: 3 }), holder("y", {}, "unusable-data")], /^continue Continue with "x".*only on "y"/],
  ["a log that ends in the survivor's term, which was used twice", [holder("x", term3From(20)), holder("y", { ...term3From(30), lastIndex: 40 })], /^continue Continue with "x".*only on "y"/],
  ["no other history in a log that lags in the same term", [holder("x", term3From(20)), holder("y", { ...term3From(20), lastIndex: 40 })], /^continue Continue with "x".*has not received\.$/],
  ["a last copy that has seen the survivor diverge", [holder("x", {}, "last-copy"), holder("y", { knownIds: ["y", "z"] }, "last-copy")], /^continue Continue with "x".*only on "y"/],
  ["no other history in a log that lags or is empty", [holder("x", { voters: 7 }), holder("y", { voters: 7, lastIndex: 40 }), holder("z", { lastTerm: 0, lastIndex: 0 })], /^continue Continue with "x".*has not received\.$/],
  ["a member that lags behind the list of members", [holder("x", { knownIds: ["x"], voters: 0, isVoter: false }), holder("y", led), holder("z", led)], /^well/],
  ["the same restore on each host", ["x", "y"].map((name) => holder(name, { ...led, memberId: "x", voters: 1 })), /^prevail Keep the cluster of "x".*--from y/],
  ["no majority in copies of one member", ["x", "y"].map((name) => holder(name, { memberId: "x" })), /^continue/],
  ["that a restore brings back deleted users", [empty("x", {})], /deleted since then work again/],
  ["no second recovery beside one whose member still runs", [{ ...holder("x", led), isOrdered: true }], /^stuck "x" is recovering/],
  ["no second recovery beside one", [holder("x", {}, "recovering"), empty("y", {})], /^stuck "x" is recovering/],
];
for (const [name, reports, expected, wish = { source: "best" } as const] of plans) {
  test(`planRecovery finds ${name}`, () => {
    const plan = planRecovery({ reports, silent: [], nowMillis: 7 * hour }, wish);
    assert.match([plan.kind, plan.action, ...plan.losses, ...plan.advice].join(" "), expected);
  });
}

test("planRecovery outbids the generation of a recovery whose clock was ahead", () => {
  const reports = [holder("x", { generation: 9 * hour }), empty("y", { revision: 9_000 })];
  const { order } = planRecovery({ reports, silent: [], nowMillis: hour }, { source: "best" });
  assert.deepEqual([order?.generation, order?.revision], [9 * hour + 1, 9_000]);
});

test("planRecovery names the URLs at which the operator may reach the silent members", () => {
  const urls = ["x", "y", "z"].flatMap((name) =>
    [`https://${name}`, "http://lb"].map((client) => [`https://${name}:2380`, client] as const),
  );
  const silent = ["https://y:2380", "http://w:2380"].map((url) => ({ url, cause: "" }));
  for (const known of [{ reports: [holder("x")], urls }, { reports: [empty("x", { urls })] }]) {
    const { silentUrls } = planRecovery({ ...known, silent, nowMillis: hour }, { source: "best" });
    assert.deepEqual(silentUrls, ["https://y", "https://y:2380", "http://w:2380"]);
  }
});

for (const [kind, reports] of [
  ["continue", [holder("x")]],
  ["prevail", [holder("x", { ...led, voters: 1 }), holder("y", other)]],
] as const) {
  test(`an order to ${kind} fails if the data of its plan were moved aside meanwhile`, async () => {
    const recovery = await processBeside({});
    const plan = planRecovery({ reports, silent: [], nowMillis: hour }, { source: "best" });
    assert.equal(plan.kind, kind);
    await recovery.beginEmpty(true);
    await recovery.execute(plan);
    await recovery.standBy(() => Promise.resolve(false), new AbortController().signal);
    assert.match(recovery.report.failure, /data that the plan names were moved aside/);
  });
}

test("a plan counts the writes that the former cluster has beyond a recovery, and names their prefixes", () => {
  const origin = { revision: 8_000, atMillis: hour };
  const prefixes = [
    ["shop/", 8_113],
    ["old/", 7_999],
  ] as const;
  const reports = [
    holder("x", { ...other, ...led, voters: 1, generation: 5, revision: 3e13, origin }),
    holder("y", { lastIndex: 9_000, appliedIndex: 9_000, prefixes }, "other-cluster"),
  ];
  assert.match(
    planRecovery({ reports, silent: [], nowMillis: hour }, { source: "best" }).losses.join(),
    /"y": up to 113 since revision 8,000 \(1970-01-01 01:00:00 UTC\), most recently under "shop\/"\./,
  );
});

test("data that are older than the backup of their cluster are not said to lose writes", () => {
  const reports = [holder("x"), empty("y", { revision: 9_000, appliedIndex: 900 })];
  const { losses } = planRecovery({ reports, silent: [], nowMillis: hour }, { source: "best" });
  assert.match(losses.join(), /only on "x": none/);
});

const [founded, recovered] = [0, 5].map((generation) => ({ generation, isUnstarted: false }));
// prettier-ignore
const objections = [
  ["serves beside a stray member", founded, [holder("x", other)], true, "serve"],
  ["waits beside a majority, even one that stands by", founded, [holder("x", other, "other-cluster"), holder("y", other, "other-cluster")], false, "wait"],
  ["waits for a later recovery", founded, [holder("x", { ...other, generation: 5 })], false, "wait"],
  ["joins it once it has a leader", founded, [holder("x", { ...other, ...led, generation: 5 })], false, "rejoin"],
  ["ignores a restore that has not served", founded, [holder("x", { ...other, voters: 1, generation: 5, isUnstarted: true })], false, "serve"],
  ["does not start on a restore beside a working cluster", { generation: 5, isUnstarted: true }, [holder("x", led)], true, "wait"],
  ["starts only when an older cluster has stopped", recovered, [holder("x", led)], true, "wait"],
  ["also waits for an older minority", recovered, [holder("x")], true, "wait"],
  ["starts beside an older minority that stands by", recovered, [holder("x", {}, "other-cluster")], true, "serve"],
  ["does not stop for an older cluster", recovered, [holder("x", led)], false, "serve"],
] as const;
for (const [name, own, others, isStarting, expected] of objections) {
  test(`a member ${name}`, () => {
    const found = findObjection(own ?? assert.fail(), sidesOf(others), isStarting);
    assert.equal(found === undefined ? "serve" : found.mustRejoin ? "rejoin" : "wait", expected);
  });
}

test("a member tells a namesake from itself under another URL, and so does an order", async () => {
  const twin = holder("x", { ...led, memberId: "1", knownIds: ["1"], voters: 1 });
  const alias = { ...twin, processId: "1" };
  await (await processBeside({ alias })).admit(sole);
  const events: string[] = [];
  const recovery = await processBeside({ alias, twin: { ...twin, processId: "2" } }, events);
  await assert.rejects(recovery.admit(sole), /another cluster, of "x@2"/);
  await recovery.execute(await recovery.plan({ source: "member", name: "x@2" }));
  assert.deepEqual(events, ["prevail at twin"]);
});

test("a member that returns after a recovery reports the writes that only it has", async () => {
  const origin = { revision: 20, atMillis: 0 };
  const y = holder("y", { ...other, ...led, voters: 1, generation: 5, origin });
  const events: string[] = [];
  const recovery = await processBeside({ y }, events);
  await assert.rejects(recovery.admit(sole), /a later recovery/);
  await recovery.standBy(() => Promise.resolve(false), new AbortController().signal);
  assert.match(events.join(), /up to 10 since revision 20.*--old-data \/data\/old-\d+/);
});
