/** The doctor's findings for facts that are too slow to bring about in a real cluster. */
import type { RouterReport } from "../src/aggregators/routers.ts";
import assert from "node:assert/strict";
import { test } from "node:test";
import type { AggregatorStatus, RouteStatus, RuleSaving } from "@quorate/placement";
import type { AgentReport } from "@quorate/registry";
import { checkFacts } from "../src/doctor/diagnose.ts";
import type { Facts } from "../src/doctor/facts/gather.ts";
import { commandsFor } from "../src/doctor/place.ts";
import type { MemberFacts } from "../src/members/member-facts.ts";
import { type MemberMetrics, toMemberMetrics } from "../src/members/member-metrics.ts";
import { MetricsPage } from "../src/members/metrics-page.ts";
import { shellWord } from "../src/index.ts";

const now = Date.UTC(2027, 0, 1);
const minute = 60_000;
const day = 86_400_000;
const mb = 1_000_000;

/** A healthy member, whose metrics have these lines in place of their own. */
function member(id: string, lines = "", facts: Partial<MemberFacts> = {}): MemberFacts {
  const metrics = toMemberMetrics(
    new MetricsPage(`${lines}
etcd_server_id{server_id="${id}"} 1
etcd_server_has_leader 1
quorate_build_info{version="1.0.0",commit="abc"} 1
quorate_time_seconds ${now / 1_000}
process_start_time_seconds ${(now - 30 * day) / 1_000}
quorate_auto_compaction_enabled 0
etcd_debugging_mvcc_compact_revision 1
grpc_server_started_total{grpc_method="Snapshot"} 1
etcd_server_quota_backend_bytes 2e+09
etcd_debugging_mvcc_keys_total 100`),
  ) as MemberMetrics;
  const urls = { clientUrls: [`https://${id}:2379`], peerUrls: [`https://${id}:2380`] };
  const state = { isLearner: false, isLeader: id === "b", isReachable: true, isRunning: true };
  const clock = { offsetMillis: 0, errorMillis: 5 };
  return { id, name: id, ...urls, ...state, metrics, clock, ...facts };
}

function silent(id: string, facts: Partial<MemberFacts> = {}): MemberFacts {
  const { metrics: _metrics, clock: _clock, ...rest } = member(id);
  return {
    ...rest,
    isReachable: false,
    isRunning: false,
    isLeader: false,
    error: "refused",
    ...facts,
  };
}

const cluster = (...members: MemberFacts[]): Partial<Facts> => ({
  cluster: { members, unreachableEndpoints: [] },
});
const standing = (reason: string, host = "a"): Partial<Facts> => {
  const standbys = [{ url: `https://${host}:2379`, reason, message: "it waits" }];
  return { cluster: { members: [], unreachableEndpoints: [], standbys }, hasQuorum: false };
};
const one = (lines: string, facts: Partial<MemberFacts> = {}) =>
  cluster(member("a", lines, facts), member("b"), member("c"));
const offsets = (...millis: number[]) =>
  cluster(
    ...millis.map((offsetMillis, at) =>
      member("abc"[at] ?? "", "", { clock: { offsetMillis, errorMillis: 100 } }),
    ),
  );
const backups = (ageMillis: number, failures: number, commandFailing = 0) =>
  one(`quorate_backup_interval_seconds 86400
quorate_backup_last_success_timestamp_seconds ${(now - ageMillis) / 1_000}
quorate_backup_failures_total ${failures}
quorate_backup_command_failing ${commandFailing}`);
const expiry = (millis: number) =>
  one(
    `quorate_certificate_expiry_timestamp_seconds{listener="peer",usage="ca"} ${(now + millis) / 1_000}`,
  );
const syncs = (normal: number, slow: number) =>
  one(
    `quorate_wal_recent_syncs{speed="normal"} ${normal}\nquorate_wal_recent_syncs{speed="slow"} ${slow}`,
  );
const history = "etcd_debugging_mvcc_current_revision 900000";

const compacted = (ageMillis: number) =>
  one(`${history}
etcd_debugging_mvcc_compact_revision 1000
etcd_debugging_mvcc_db_compaction_last ${(now - ageMillis) / 1_000}`);
const used = (revision: number, bytes: number) =>
  one(`etcd_debugging_mvcc_current_revision ${revision}
etcd_mvcc_db_total_size_in_use_in_bytes ${bytes}`);
const awaited = (added: MemberFacts) =>
  cluster(
    ...["a", "b", "c"].map((id) => member(id, 'quorate_awaited_voters{server_id="d"} 1')),
    added,
  );
const earlier = toMemberMetrics(
  new MetricsPage(`etcd_server_id{server_id="a"} 1
etcd_server_has_leader 1
etcd_server_version{server_version="3.7.1"} 1
quorate_grpc_connections 0`),
) as MemberMetrics;

function aggregator(fields: Partial<AggregatorStatus>, placedIds: string[] = []): Partial<Facts> {
  const own = { id: "x", url: "http://x:7206" };
  const status: AggregatorStatus = {
    id: "x",
    state: "leader",
    shardSet: 0,
    leader: own,
    queue: {},
    receivers: [],
    ...fields,
  };
  return {
    aggregators: {
      instances: [{ ...own, status }],
      missing: [],
      placedIds,
      isUsed: true,
      prefix: "a/",
    },
  };
}
const routed = (...routers: readonly Partial<RouterReport>[]) => {
  const { aggregators } = aggregator({});
  const all = routers.map(
    (each, at) => ({ id: `r${at}`, role: "router", url: "http://r", ...each }) as const,
  );
  return { aggregators: { ...aggregators, routers: all } } as Partial<Facts>;
};
const route = (fields: Partial<RouteStatus>) => {
  const counts = { sentSamples: 9 };
  return routed({
    routes: [{ id: "y", url: "http://y", shardSet: 1, isLeading: false, ...counts, ...fields }],
  });
};
const rejecting = (ageMillis: number) =>
  aggregator({
    receivers: [
      {
        url: "http://p",
        isFailing: false,
        accepted: 7,
        refused: { other: 3 },
        lastError: { atMillis: now - ageMillis, reason: "400" },
      },
    ],
  });
const refusing = (cause: string, ageMillis: number) =>
  aggregator({ refusedSamples: { [cause]: 4 }, lastRefusedMillis: { [cause]: now - ageMillis } });

const saving = (rule: RuleSaving) =>
  aggregator({
    savings: { ...rule, saved: rule.inputs - rule.outputs, rules: [rule], history: [] },
  });

const all = (lines: string) => cluster(...["a", "b", "c"].map((id) => member(id, lines)));
const unkept = `etcd_debugging_mvcc_compact_revision -1
grpc_server_started_total{grpc_method="Snapshot"} 0`;
const apart = (seconds: number) =>
  one(`quorate_election_timeout_seconds 1
etcd_network_active_peers{Remote="b"} 1
quorate_peer_recent_round_trip_seconds{To="b"} ${seconds}
quorate_peer_recent_round_trip_seconds{To="removed"} 9`);
const program = { version: "1.0.0", nodeVersion: "v24", settings: {}, certificates: [] };
const agents = (...each: readonly Partial<AgentReport>[]): Partial<Facts> => ({
  agents: each.map((fields, at) => ({
    ...{ ...program, node: "h1", address: `10.0.0.${at}`, hasDataDirectory: true, problems: [] },
    ...fields,
  })),
  catalog: {
    nodes: [{ name: "h1", isAlive: true, isInMaintenance: false, instances: 2 }],
    ...{ services: [], invalidRows: [], deniedPrefix: undefined },
  },
});
const crashed = { id: "y", url: "http://y", error: "refused" };
const found = { instances: [], missing: [], placedIds: [], isUsed: true, prefix: "a/" };

const sharded = (placedIds: string[], routers: readonly RouterReport[] = []): Partial<Facts> => {
  const instances = ["x", "y"].map((id, shardSet) => {
    const leader = { id, url: `http://${id}` };
    const status = { id, state: "leader", shardSet, leader, queue: {}, receivers: [] } as const;
    return { ...leader, status };
  });
  return { aggregators: { ...found, instances, placedIds, routers } };
};

const healthy = {
  nowMillis: now,
  hasQuorum: true,
  deletions: [],
  agents: [],
  catalog: { nodes: [], services: [], invalidRows: [], deniedPrefix: undefined },
  ruleChanges: [],
  ...one(""),
  ...aggregator({}),
} as unknown as Facts;

const leaderless = ["a", "b", "c"].map((id) =>
  member(id, "etcd_server_has_leader 0", { isLeader: false }),
);

// prettier-ignore
const cases: readonly (readonly [name: string, facts: Partial<Facts>, codes: string, said?: RegExp])[] = [
  ["three healthy members", {}, "", /tolerates 1 failure now: 3 of 3 voters work, and it needs 2/],
  ["two members", cluster(member("a"), member("b")), "no-fault-tolerance", /Add a third/],
  ["one of five down", cluster(silent("a"), ...["b", "c", "d", "e"].map((id) => member(id))), "member-down", /member replace a.*tolerates 1 failure now: 4 of 5/],
  ["a member that cannot rebuild itself", cluster(member("b"), silent("a", { isLearner: true, errorCode: "unusable-data" })), "member-down", /has not rebuilt itself/],
  ["a learner down", cluster(member("b"), silent("a", { isLearner: true })), "member-down"],
  ["a member never started", cluster(silent("d", { name: "" }), ...["a", "b", "c", "e"].map((id) => member(id))), "member-not-started"],
  ["a member behind a firewall", cluster(silent("a", { isRunning: true }), member("b"), member("c")), "member-unreachable", /0 failures now, as far as is known/],
  ["metrics at another port", cluster(silent("a", { isRunning: true }), silent("b"), silent("c")), "", /--metrics-url/],
  ["a store that refuses", { ...cluster(), hasQuorum: undefined }, "access-refused", /"failures":null/],
  ["a member cut off", one("etcd_server_has_leader 0"), "member-cut-off no-fault-tolerance"],
  ["no leader", { ...cluster(...leaderless), hasQuorum: false }, "no-leader"],
  ["etcd 3.4 without a majority", cluster(member("a", "", { metrics: { ...earlier, version: "etcd 3.4.23", hasLeader: false } }), silent("b"), silent("c")), "no-quorum"],
  ["no data, seen by root", { ...standing("joining"), isRoot: true }, "no-data", /"quoratectl recover"/],
  ["no data, on hosts", standing("joining"), "no-data", /sudo quoratectl recover --data-dir \/var\/lib\/quorate/],
  ["no data, in pods", standing("joining", "q-1.q-members.ns.svc"), "no-data", /the config map q-state/],
  ["two clusters, in pods", standing("other-cluster", "q-1.q-members.ns.svc"), "different-clusters", /kubectl -n ns exec -it deploy\/q-admin -- quoratectl recover/],
  ["a pod down", cluster(silent("a"), member("b"), member("c", "", { clientUrls: ["https://q-2.q-members.ns.svc:2379"] })), "member-down no-fault-tolerance", /^(?!.*systemctl).*kubectl -n ns logs -l app.kubernetes.io\/name=q /],
  ["the last copy of writes", standing("last-copy"), "last-copy"],
  ["members that hang", { hasQuorum: false }, "reads-time-out"],
  ["lag", one("", { lagEntries: 6_000 }), "member-lagging no-fault-tolerance", /6000 log entries/],
  ["a learner", cluster(member("a", "", { isLearner: true }), member("b")), "learner", /member promote a/],
  ["an upgrade", one('quorate_build_info{version="1.1.0",commit="d"} 1'), "versions-differ"],
  ["other data", one('etcd_debugging_server_alarms{alarm_type="CORRUPT"} 1'), "corrupt no-fault-tolerance", /member replace a.*a \(quarantined\)/],
  ["other data before the alarm", one("quorate_quarantined 1", { name: "b" }), "corrupt no-fault-tolerance", /member replace a/],
  ["an earlier release", cluster(member("a", "", { metrics: earlier }), member("b"), member("c")), "versions-differ release-too-old", /an earlier Quorate/],
  ["a member of the previous release", one('quorate_build_info{version="0.6.0",commit="d"} 1'), "versions-differ"],
  ["a member of 0.10", one('quorate_build_info{version="0.10.0",commit="d"} 1'), "versions-differ"],
  ["a member before the previous release", one('quorate_build_info{version="0.5.0",commit="d"} 1'), "versions-differ release-too-old", /before 0.6.0.*0.5.0.*stop all of them first/],
  ["an aggregator before the previous release", aggregator({ program: { ...program, version: "0.5.0 (commit d)" } }), "release-too-old", /aggregator ..x..: 0.5.0/],
  ["a new voter that catches up", awaited(member("d")), "", /tolerates 1 failure now: 3 of 3 .* d \(catching up\)/],
  ["a new voter that has not started", awaited(silent("d", { name: "" })), "member-not-started", /tolerates 1 failure now: 3 of 3 .* d \(unstarted\)/],
  ["a new voter of etcd that has not started", cluster(silent("d", { name: "" }), member("a"), member("b"), member("c")), "member-not-started no-fault-tolerance", /tolerates 0 failures now: 3 of 4/],
  ["85% of the quota", one("etcd_mvcc_db_total_size_in_bytes 1.7e9"), "quota-near", /1.7 GB of 2.0 GB/],
  ["a long history", one(history), "no-compaction", /compact 900000/],
  ["a history that is compacted", one(`${history}\nquorate_auto_compaction_enabled 1`), ""],
  ["a client that compacts", one(`${history}\netcd_debugging_mvcc_compact_revision 700000`), ""],
  ["a client that has just begun to compact", compacted(5 * minute), ""],
  ["a client that has stopped compacting", compacted(2 * day), "no-compaction"],
  ["a history of a tenth of the quota", used(1_000, 2e8), "no-compaction", /999 revisions of 100 keys take 200.* MB; the quota is 2.0 GB/],
  ["ten minutes of 100 locks a second", used(120_000, 1e7), "no-compaction"],
  ["a small history", used(1_000, 1e8), ""],
  ["large keys that stay", used(110, 9e8), ""],
  ["unused space", one("etcd_mvcc_db_total_size_in_bytes 9e8\netcd_mvcc_db_total_size_in_use_in_bytes 1e8"), "fragmented"],
  ["a full disk", one('quorate_disk_free_bytes{directory="wal"} 1e6'), "disk-full", /1.0 MB free for its wal/],
  ["a full disk for backups", one('quorate_disk_free_bytes{directory="backup"} 0'), "disk-low"],
  ["a full disk of this host", { localDisk: { path: "/data", freeBytes: mb } }, "disk-full"],
  ["slow syncs", syncs(100, 5), "disk-slow", /5 of 105 syncs/],
  ["a moment of saturation", one("quorate_saturated_seconds 12"), ""],
  ["lasting saturation", one("quorate_saturated_seconds 90"), "member-saturated", /for 90s/],
  ["a greedy client", one('quorate_greedy_client_requests{address="10.0.0.7",user="shop"} 20000'), "greedy-client", /10.0.0.7 as ..shop.*20000 requests/],
  ["saturation behind a disk that hangs", one("quorate_saturated_seconds 90\nquorate_wal_sync_pending_seconds 40"), "disk-hangs"],
  ["a sync that does not end", one("quorate_wal_sync_pending_seconds 40"), "disk-hangs", /has lasted 40s/],
  ["an agent that refuses the store", one('quorate_refused_clients{program="agent",name="n",address="10.0.0.7",reason="store"} 1'), "store-refused", /at 10.0.0.7.*recover --accept/],
  ["a member that would reopen", { ...one(`quorate_users_required 0\nquorate_certificate_expiry_timestamp_seconds{listener="client",usage="ca"} ${now}`), hasUsers: true }, "users-not-required", /init FILE/],
  ["few slow syncs of many", syncs(10_000, 50), ""],
  ["one slow sync of few", syncs(3, 1), ""],
  ["clocks within the error", offsets(0, 1_100, 0), ""],
  ["a member's clock", offsets(-700, 700, 0), "clocks-differ", /clocks of the members/],
  ["this host's clock", offsets(-5_000, -5_000, -5_000), "clocks-differ", /clock of this host.*5s behind/],
  ["a certificate for a month", expiry(30 * day), ""],
  ["a certificate for 15 days", expiry(15 * day), "certificate-expiring", /"notice".*within four weeks/],
  ["a certificate for 6 days", expiry(6 * day), "certificate-expiring", /"warning".*within a week/],
  ["a certificate for a day", expiry(day), "certificate-expiring", /CA certificate for peers, at 2027-01-02/],
  ["the user's old certificate", { ownExpiresAtMillis: now - 1 }, "certificate-expired"],
  ["broken certificate files", one('quorate_certificate_reload_failed{listener="client"} 1'), "certificate-reload-failed"],
  ["a backup after failures", backups(day + minute, 3), ""],
  ["failing backups", backups(day + 10 * minute, 3), "backup-failing"],
  ["a failing backup command", backups(minute, 0, 1), "backup-command-failing"],
  ["an old backup", backups(3 * day, 0), "backup-overdue", /3d old/],
  ["a compacted deletion", { deletions: [{ revision: 9, keys: 200, atMillis: now, isInHistory: false }] }, "mass-deletion", /restore PREFIX --backup FILE/],
  ["a placed aggregator missing", aggregator({}, ["x", "y"]), "aggregator-down", /y.* is in the placement/],
  ["aggregators without a leader", aggregator({ state: "follower", leader: null }), "aggregator-no-leader"],
  ["late results", aggregator({ windows: [{ window: "1m", sentUntil: null, lagSeconds: 121 }], windowsWaitFor: "p catches up" }), "aggregator-lagging", /late: p catches up/],
  ["overdue samples", aggregator({ receivers: [{ url: "http://p", isFailing: false, freshness: [{ kind: "pass-through", overdueSeconds: 31, cause: "it is slow" }] }] }), "aggregator-lagging", /shard set 0 is 31s late with pass-through for http:..p: it is slow/],
  ["old results", aggregator({ receivers: [{ url: "http://p", isFailing: false, freshness: [{ kind: "results", ageSeconds: 90, newestMillis: now - 90_000, usualAgeSeconds: 20, overdueSeconds: 0, cause: "all senders are behind" }] }] }), "aggregator-lagging", /late with results .*: all senders are behind/],
  ["a leader whose clock is behind", aggregator({ receivers: [{ url: "http://p", isFailing: false, freshness: [{ kind: "results", ageSeconds: 18, newestMillis: now - 200_000, usualAgeSeconds: 20, overdueSeconds: 0 }] }] }), "aggregator-lagging", /3m late with results .*: the clock of .* is behind/],
  ["nothing to send", aggregator({ receivers: [{ url: "http://p", isFailing: false, freshness: [{ kind: "results", ageSeconds: 900, overdueSeconds: 0 }] }] }), ""],
  ["a late sender", aggregator({ lateSenders: [{ sender: "east", behindSeconds: 720 }] }), "sender-late", /east.* is 12m behind/],
  ["results within two windows", aggregator({ windows: [{ window: "1h", sentUntil: null, lagSeconds: 121 }] }), ""],
  ["a failing receiver", aggregator({ receivers: [{ url: "http://p", isFailing: true }] }), "receiver-failing"],
  ["rejected results", rejecting(minute), "results-rejected", /3 of 10/],
  ["a reordered backlog", aggregator({ settings: { originals: "send", latenessSeconds: 15, storagePolicies: [] }, receivers: [{ url: "http://p", isFailing: false, refused: { "out-of-order": 3 }, lastError: { atMillis: now, reason: "400" } }] }), "results-rejected sender-reorders", /num_consumers.*remoteWrite.queues=1/],
  ["results rejected yesterday", rejecting(day), ""],
  ["a budget that is used up", aggregator({ budgets: [{ budget: "jobs", pool: "web", share: 5, series: 7, isEnforced: true, rejectedSamples: 3, exceeded: { lastMillis: now, metric: "visits", label: "user" } }] }), "budget-exceeded", /jobs.* for .*web.* has 7 series.*visits by user/],
  ["a budget that was used up", aggregator({ budgets: [{ budget: "jobs", pool: "", share: 5, series: 5, isEnforced: true, rejectedSamples: 3, exceeded: { lastMillis: now - 2 * minute, metric: "visits", label: "pod" } }] }), "budget-exceeded", /rejected visits by pod until 120 s ago/],
  ["rejected samples", refusing("tooManySeries", minute), "samples-rejected", /4 samples as too_many_series/],
  ["series without a type", aggregator({ passed: [{ rule: "open", cause: "unknown_type", series: 7, isMissing: false }] }), "series-not-aggregated", /notice.*open.*: 7 series, passed through.*type: gauge/],
  ["series beyond the limit", aggregator({ lastRefusedMillis: { tooManySeries: now }, passed: [{ rule: "mean", cause: "series_limit", series: 7, isMissing: true }] }), "series-not-aggregated", /warning.*missing from its results.*Raise --max-series/],
  ["the metric without a type", aggregator({ passed: [{ rule: "open", cause: "unknown_type", series: 7, metrics: ["open_files"], isMissing: false }] }), "series-not-aggregated", /7 series .such as open_files.*Add the line.*type: counter/],
  ["a rule that saves", saving({ rule: "sum", inputs: 200, outputs: 1, lostTo: [] }), ""],
  ["a saving that has gone", saving({ rule: "sum", inputs: 200, outputs: 200, lostTo: ["pod_ip"] }), "saving-lost", /warning.*sum.* makes 200 series of 200, because of pod_ip.*without/],
  ["late gauges", aggregator({ passed: [{ rule: "open", cause: "late", series: 7, isMissing: false }] }), "series-not-aggregated", /notice.*sums are right.*lateness: 15m/],
  ["quantiles", aggregator({ passed: [{ rule: "all", cause: "quantile", series: 7, isMissing: true }] }), "series-not-aggregated", /notice.*Nothing is wrong/],
  ["samples rejected yesterday", refusing("late", day), ""],
  ["repeated samples", refusing("repeated", minute), ""],
  ["a starting aggregator", aggregator({ state: "starting" }), ""],
  ["an aggregator without the leader's state", aggregator({ state: "starting", startProblem: "no CA" }), "aggregator-cannot-start", /no CA/],
  ["an aggregator without permissions", aggregator({ state: "starting", storeProblem: "denied" }), "aggregator-cannot-start", /denied/],
  ["room up to --max-series", aggregator({ series: 79, capacity: { limit: "max-series", series: 100 } }), ""],
  ["series near --max-series", aggregator({ series: 80, capacity: { limit: "max-series", series: 100 } }), "aggregator-nearly-full", /--max-series has room for 100/],
  ["stale series near --max-series", aggregator({ series: 99, capacity: { limit: "max-series", series: 100, endedSeries: 70 } }), ""],
  ["little memory", aggregator({ series: 5, capacity: { limit: "memory", series: 100 } }), ""],
  ["series near the memory's limit", aggregator({ series: 90, capacity: { limit: "memory", series: 100 } }), "aggregator-nearly-full", /has 90 series/],
  ["old rules", aggregator({ oldRulesSeconds: 720 }), "aggregator-old-rules", /for 12m/],
  ["a replica that is cut off", aggregator({ state: "waiting for the leader", startProblem: "no route" }), "replica-out-of-sync", /no route/],
  ["a replica that catches up", aggregator({ state: "catching up" }), "replica-out-of-sync"],
  ["a change of leader", aggregator({ state: "waiting for the leader" }), ""],
  ["rules from a file", { ruleChanges: [{ namespace: "default", version: 2, author: "rules-file", reason: "", atMillis: now, cutoverMillis: now, earlierChanges: 0, isNamespaceDeleted: false, rules: [] }] }, "rules-changed", /back in the aggregator's --rules-file/],
  ["a lost state", aggregator({ lostStateMillis: now - minute }), "totals-restarted"],
  ["a state lost yesterday", aggregator({ lostStateMillis: now - day }), ""],
  ["one of two routers down", routed({ error: "refused" }, {}), "router-down", /"warning".*quoratectl del a\/routers\/r0/],
  ["the only router down", routed({ error: "refused" }), "router-down", /"critical"/],
  ["a placement that routers refuse", routed({ problem: "expected an upgrade" }), "router-refusing", /an upgrade/],
  ["a shard set that a router misses", routed({ warnings: ["set 2 is down"] }), "router-refusing", /set 2/],
  ["a router with old rules", routed({ oldRulesSeconds: 720 }), "router-old-rules", /for 12m/],
  ["a replica that a router misses", route({ problem: "no CA" }), "router-cannot-deliver", /http:..y: no CA/],
  ["a router that reaches its replica", route({}), "", /1 router/],
  ["a crashed aggregator that never led", { aggregators: { ...found, instances: [crashed], isUsed: false } }, "aggregator-down", /quoratectl del a\/instances\/y/],
  ["a worker that runs nowhere", { aggregators: { ...found, missing: [{ shardSet: 40_002, ids: [] }] } }, "aggregator-no-leader", /worker 2 of --workers 4/],
  ["an aggregator's certificate", aggregator({ program: { ...program, certificates: [{ flag: "cert", expiresAtMillis: now + day }] } }), "certificate-expiring", /aggregator .*x.*: --cert/],
  ["failing handshakes", all('quorate_refused_clients{program="",name="",address="10.0.0.7",reason="tls"} 1'), "client-certificate-refused", /"details":\["10.0.0.7"\]/],
  ["no upkeep", all(unkept), "no-backups compaction-off"],
  ["upkeep by one member", one(unkept), ""],
  ["no upkeep on a laptop", cluster(member("b", unkept, { clientUrls: ["http://127.0.0.1:2379"] })), ""],
  ["no comparisons", all("quorate_data_comparison_enabled 0"), "comparison-off"],
  ["plain HTTP", one("", { peerUrls: ["http://a:2380"] }), "no-tls", /http:..a:2380/],
  ["no users", { hasUsers: false }, "no-users"],
  ["no users, which the members require", { ...all("quorate_users_required 1"), hasUsers: false }, "users-missing", /recover --backup FILE.*init FILE --users/],
  ["users, which the members require", { ...all("quorate_users_required 1"), hasUsers: true }, ""],
  ["two shard sets without a router", sharded(["x", "y"]), "shards-without-router", /2 shard sets/],
  ["two shard sets behind a router", sharded(["x", "y"], [{ id: "r", role: "router", url: "http://r" }]), ""],
  ["two workers", sharded([]), ""],
  ["members 320 ms apart", apart(0.32), ""],
  ["members 450 ms apart", apart(0.45), "members-far-apart", /--election-timeout 2500/],
  ["an endpoint that has left the cluster", { cluster: { members: [member("b")], unreachableEndpoints: [{ url: "https://a:2379", error: "", errorCode: "ECONNREFUSED" }] } }, "endpoint-without-member"],
  ["an endpoint whose host is gone", { cluster: { members: [member("b")], unreachableEndpoints: [{ url: "https://a:2379", error: "", errorCode: "late" }] } }, "endpoint-without-member"],
  ["a member that cannot be verified", cluster(silent("a", { isRunning: true, errorCode: "CERT_HAS_EXPIRED" }), member("b"), member("c")), "certificate-expired member-unreachable"],
  ["a healthy agent", agents({}), ""],
  ["an agent without a directory", agents({ hasDataDirectory: false }), "agent-without-data-dir"],
  ["two such agents of one node", agents({ hasDataDirectory: false }, { hasDataDirectory: false }), "node-shared agent-without-data-dir"],
  ["a clone", agents({}, { problems: [{ code: "node-name-taken", detail: "a living host" }] }), "node-name-taken", /at 10.0.0.1: a living host/],
  ["a later agent", agents({ problems: [{ code: "constructor", detail: "new" }] }), "agent-problem"],
  ["lost rules", aggregator({ rules: { unreadable: [], lost: { namespaces: ["web"], sinceMillis: now } } }), "aggregator-misconfigured"],
];

for (const [name, facts, codes, said = /./] of cases) {
  test(`checkFacts finds ${codes || "nothing"} with ${name}`, () => {
    const diagnosis = checkFacts({ ...healthy, ...facts });
    assert.equal(diagnosis.findings.map(({ code }) => code).join(" "), codes);
    assert.match(JSON.stringify(diagnosis), said);
  });
}

test("the doctor says that a full store recovers by itself only if all members do that", () => {
  const full = 'etcd_debugging_server_alarms{alarm_type="NOSPACE"} 1';
  const compacting = `${full}\nquorate_auto_compaction_enabled 1`;
  const isPromised = (lines: string): boolean => {
    const members = cluster(member("a", lines), member("b", compacting), member("c", compacting));
    const { findings } = checkFacts({ ...healthy, ...members });
    assert.equal(findings[0]?.code, "quota-exceeded");
    return JSON.stringify(findings[0]).includes("by themselves");
  };
  assert.deepEqual([compacting, full].map(isPromised), [true, false]);
});

test("the commands for a cluster of the chart run where kubectl does, with the files of a pod", () => {
  const exec = "kubectl -n ns exec -it deploy/q-admin -- quoratectl";
  const facts = { ...healthy, ...standing("joining", "q-1.q-members.ns.svc"), isRoot: true };
  // prettier-ignore
  const expected = {
    "recover": [`${exec} recover`],
    "recover --backup FILE": ["kubectl -n ns exec -i deploy/q-admin -- sh -c 'cat >/tmp/backup.db' <FILE", `${exec} recover --backup /tmp/backup.db`],
    "snapshot save backup.db": [`${exec} snapshot save /tmp/backup.db`, "kubectl -n ns exec deploy/q-admin -- cat /tmp/backup.db >backup.db"],
    "restore a/ --backup FILE": ["kubectl -n ns exec -i deploy/q-admin -- sh -c 'cat >/tmp/backup.db' <FILE", `${exec} restore a/ --backup /tmp/backup.db`],
    "init FILE --users": [`${exec} init /etc/quorate/admin/cluster.yaml --users --out /etc/quorate`],
    "init FILE --renew": ["helm upgrade q deploy/helm -n ns --reuse-values    # if Helm makes the secrets; for a dependency, upgrade its parent"],
    "export a/ --deleted-in 9 -f deleted-9.jsonl": [`${exec} export a/ --deleted-in 9 -f /tmp/deleted-9.jsonl`],
    "restore a/ --deleted-earlier --backup deleted-9.jsonl": [`${exec} restore a/ --deleted-earlier --backup /tmp/deleted-9.jsonl`],
    "del deleted.jsonl": [`${exec} del deleted.jsonl`],
  };
  for (const [words, commands] of Object.entries(expected))
    assert.deepEqual(commandsFor(facts, `quoratectl ${words}`), commands);
  const plain = {
    ...healthy,
    ...cluster(member("a", "", { clientUrls: ["http://q-1.q-members.ns.svc:2379"] })),
  };
  assert.deepEqual(commandsFor(plain, "quoratectl recover"), [
    "kubectl -n ns exec -it q-1 -- quoratectl recover",
  ]);
});

test("untrusted text cannot add a line or a command to a finding", () => {
  const { findings } = checkFacts({ ...healthy, ...aggregator({ warnings: ["a\n    $ echo b"] }) });
  assert.deepEqual(findings[0]?.details, ['"x": a $ echo b']);
  assert.deepEqual(
    ["a/b", "", "a b; $(c)", "it's", "--all", "a\nb", "a\\'"].map((text) => shellWord(text, "KEY")),
    ["a/b", "''", "'a b; $(c)'", "'it'\\''s'", "KEY", "KEY", "KEY"],
  );
});
