/** What is logged about members that cannot be reached. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock, SimScheduler } from "../../../test/support/sim/index.ts";
import { RecordingLogger } from "../../../test/support/platform/index.ts";
import { toMemberId } from "@quorate/raft";
import { PeerReports } from "../src/peer/peer-reports.ts";

const two = toMemberId(2n);
const url = "http://10.0.0.2:2380";

function start(): {
  readonly scheduler: SimScheduler;
  readonly reports: PeerReports;
  readonly lines: () => readonly string[];
} {
  const scheduler = new SimScheduler();
  const logger = new RecordingLogger();
  const nameOf = (id: bigint): string | undefined => (id === two ? "two" : undefined);
  const reports = new PeerReports({ clock: new SimClock(scheduler), logger, nameOf });
  const lines = (): readonly string[] => {
    return logger.records.splice(0).map(({ level, message }) => `${level} ${message}`);
  };
  return { scheduler, reports, lines };
}

test("PeerReports logs each cause once while a member cannot be reached, and when it is back", () => {
  const { scheduler, reports, lines } = start();
  const failFor = (seconds: number, cause: string): void => {
    for (let millis = 0; millis < seconds * 1_000; millis += 200) {
      reports.unreachable(two, url, cause);
      reports.unreachable(toMemberId(3n), url, "it was removed");
      scheduler.advance(200);
    }
  };
  failFor(2, "connection refused");
  reports.connected(two, url);
  assert.deepEqual(lines(), [], "a restart is no news");
  failFor(60, "connection refused");
  assert.deepEqual(lines(), [`warn cannot reach member two (${url}): connection refused`]);
  failFor(60, "no answer within 2 s");
  failFor(60, "connection refused");
  assert.deepEqual(lines(), [`warn cannot reach member two (${url}): no answer within 2 s`]);
  reports.connected(two, url);
  assert.deepEqual(lines(), [`info reached member two (${url}) again`]);
});

test("PeerReports says once which election timeout would suit a member that is far away", () => {
  const { reports, lines } = start();
  const measure = (count: number, millis: number): void => {
    for (let index = 0; index < count; index += 1) reports.roundTrip(two, millis, 1_000);
  };
  measure(9, 2_000);
  measure(100, 320);
  assert.deepEqual(lines(), [], "a stall passes, and 320 ms suit");
  measure(1, 3_000);
  measure(100, 790);
  const [line = "", ...more] = lines();
  assert.match(line, /^warn a round trip to member two takes 790 ms.*--election-timeout=4000 on/);
  assert.deepEqual(more, []);
});

test("PeerReports names a wrong setting once", () => {
  const { reports, lines } = start();
  const refusal = { reason: "cluster-mismatch", message: "Cluster id is 1, expected 2" } as const;
  for (let attempt = 0; attempt < 100; attempt += 1) {
    reports.refusedBy(two, url, refusal);
    reports.refused("10.0.0.2", undefined, refusal);
    reports.foreign("10.0.0.9", Buffer.from("GET /health HTTP/1.1"), "length is 542393671");
  }
  const [outgoing, incoming, probe, ...others] = lines();
  assert.match(
    outgoing ?? "",
    /^warn member two .* refuses this member: .*--initial-cluster-token/,
  );
  assert.match(incoming ?? "", /^warn refused member .*from 10\.0\.0\.2.*--initial-cluster-token/);
  assert.match(probe ?? "", /^warn .* from 10\.0\.0\.9 .*it speaks HTTP.*--listen-metrics-urls/);
  assert.deepEqual(others, []);
});
