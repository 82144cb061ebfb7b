import assert from "node:assert/strict";
import { test } from "node:test";
import { type Logger, noopLogger } from "@quorate/platform";
import {
  SeededRandom,
  SimClock,
  SimFileSystem,
  SimScheduler,
  SimTimers,
} from "../../../test/support/sim/index.ts";
import {
  type AskPeer,
  type Bootstrap,
  Joiner,
  JoinRecord,
  type JoinResponse,
} from "../src/index.ts";

const a = "http://a:2380";
const b = "http://b:2380";

/** Runs the joiner at `a`, whose peer at `b` is played by `askPeer`. */
async function start(askPeer: (joiner: Joiner) => JoinResponse) {
  const scheduler = new SimScheduler();
  const timers = new SimTimers(scheduler);
  const files = new SimFileSystem({ random: new SeededRandom(1n), timers });
  await files.makeDirectory("/data");
  const seen: { reason?: unknown; bootstrap?: Bootstrap } = {};
  const logger: Logger = { ...noopLogger, info: (_, fields) => (seen.reason = fields?.["reason"]) };
  const ask: AskPeer = (url, request) =>
    Promise.resolve(url === a ? (joiner.respond(request) ?? assert.fail()) : askPeer(joiner));
  const record = new JoinRecord(files, "/data");
  const joiner: Joiner = new Joiner(
    { name: "a", peerUrls: [a], joinUrls: [a, b] },
    { clock: new SimClock(scheduler), timers, logger, record, ask, drawId: () => 1n },
  );
  void joiner.run().then((bootstrap) => (seen.bootstrap = bootstrap));
  await scheduler.drainUntil(() => scheduler.nowMillis > 10_000 || seen.bootstrap !== undefined);
  return { ...seen, recorded: await record.read() };
}

const empty = {
  kind: "empty",
  id: 2n,
  name: "b",
  peerUrls: [b],
  joinUrls: [a, b],
  isUnclaimed: true,
} as const;

test("Joiner founds a cluster of all listed members, and records it first", async () => {
  const { bootstrap, recorded } = await start(() => empty);
  assert.deepEqual(
    bootstrap?.initialCluster?.members.map(({ peerUrls }) => peerUrls),
    [[a], [b]],
  );
  assert.deepEqual(recorded, bootstrap);
});

for (const [change, reason] of [
  [{ name: "a" }, /both named "a"/],
  [{ evidence: "a backup" }, /"b" has a backup, so no new cluster is founded/],
  [{ kind: "standby" }, /is not empty/],
  [{ joinUrls: [b] }, /expected the same list/],
  [{ peerUrls: ["http://localhost:2380"] }, /expected its URL in --join/],
] as const) {
  test(`Joiner founds no cluster with a peer that has ${JSON.stringify(change)}, and says why`, async () => {
    const result = await start(() => ({ ...empty, ...change }));
    assert.equal(result.bootstrap, undefined);
    assert.match(String(result.reason), reason);
  });
}

test("Joiner ignores a founder's response that its successor's request has overtaken (M7)", async () => {
  let round = 0;
  const { bootstrap } = await start((joiner) => {
    round += 1;
    if (round !== 3) return { ...empty, isUnclaimed: false };
    joiner.respond({ ...empty, id: 3n, clusterId: undefined, isLearner: false });
    const known = { kind: "member", clusterId: 7n, standing: "member" } as const;
    return { ...known, founders: [], leaderUrls: [], isLearner: false, problem: "" };
  });
  assert.equal(bootstrap, undefined);
});
