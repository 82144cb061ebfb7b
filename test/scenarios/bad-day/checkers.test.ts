/** The checkers of the bad day accept right records, and reject made-up wrong ones. */
import assert from "node:assert/strict";
import { devNull } from "node:os";
import { test } from "node:test";
import { History } from "./history.ts";
import { addressOf, hostsOf } from "./hosts.ts";
import { Journal } from "./journal.ts";
import { consulLock } from "./witnesses/consul-lock.ts";
import { doctor } from "./witnesses/doctor.ts";
import { ledger } from "./witnesses/ledger.ts";
import { lock } from "./witnesses/owners.ts";
import { patroni } from "./witnesses/patroni.ts";
import { reports } from "./witnesses/reports.ts";
import { rights } from "./witnesses/rights.ts";
import { services } from "./witnesses/services.ts";
import type { Witness } from "./witnesses/witness.ts";

const hosts = { ...hostsOf(3), all: ["h1"] };
const recovery = { at: 10_000, begin: 10_000, source: "rig", kind: "restored", bumpedTo: 1e9 };

async function judge(witness: Witness, records: readonly object[], end = 20_000): Promise<string> {
  const journal = new Journal(devNull);
  for (const each of records) journal.add({ at: 0, host: "h1", source: "it", kind: "", ...each });
  const findings = await witness.check(new History(hosts, journal, { begin: 0, end }), "it");
  return findings.map(({ says }) => says).join("\n");
}

function killsAt(times: readonly number[]): object[] {
  const down = { source: "rig", host: "m1", how: "down" };
  return times.flatMap((at) => ["impaired", "recovered"].map((kind) => ({ ...down, kind, at })));
}

test("rights rejects a forbidden request that is granted, and requests that do not arrive", async () => {
  const attempts = (isAllowed: boolean, ...kinds: string[]): Promise<string> => {
    const attempt = { caller: "guest", what: "PUT /k", isAllowed };
    const records = kinds.map((kind, index) => ({ ...attempt, kind, at: (index + 1) * 10_000 }));
    return judge(rights, records, 30_000);
  };
  assert.equal(await attempts(false, "denied", "failed", "denied"), "");
  assert.equal(await attempts(true, "granted", "failed"), "");
  assert.match(await attempts(false, "denied", "granted"), /PUT \/k of guest at h1 was granted/);
  assert.match(await attempts(false, "failed", "failed"), /was not denied for 30/);
  assert.match(await attempts(true, "denied", "denied"), /was not granted for 30/);
  assert.match(await attempts(true), /nobody tried h1/);
});

test("doctor rejects a finding before the first trouble, but not while that is being caused", async () => {
  const findAt = (at: number): Promise<string> => {
    const examination = { source: "doctor", kind: "finds" };
    return judge(doctor, [
      { ...examination, call: 1_000, at: 1_000, findings: [] },
      { source: "rig", kind: "begins", at: 3_000 },
      { ...examination, call: at, at, findings: ["quota-near:"] },
    ]);
  };
  assert.match(await findAt(2_000), /before any trouble it finds quota-near/);
  assert.equal(await findAt(4_000), "");
});

test("ledger rejects any other loss than the one that recover has said", async () => {
  const writes = [1, 2, 3].map((number) => {
    return { kind: "entry", at: number * 1_000, number, revision: number };
  });
  const lose = (said: object, ...absent: number[]): Promise<string> => {
    const audit = { kind: "audit", call: 11_000, at: 11_001, revision: 1e9, absent };
    return judge(ledger, [...writes, { ...recovery, backupRevision: 1, ...said }, audit]);
  };
  assert.equal(await lose({}, 2, 3), "");
  assert.equal(await lose({ tailCount: 1 }, 3), "");
  assert.match(await lose({ tailCount: 1 }, 1, 2, 3), /^write 1 is lost/);
  assert.match(await lose({ tailCount: 1 }), /^write 3 outlived/);
  assert.match(await lose({ savedAt: 2_500 }, 2, 3), /^write 2 is lost/);
});

test("a recovery after an outage excuses neither two jobs at once nor a token that falls", async () => {
  const restore = { ...recovery, backupRevision: 1, isAfterOutage: true };
  const jobs = [
    { kind: "runs", at: 11_000, began: 11_000, host: "h2" },
    { kind: "runs", at: 12_000, began: 1_000 },
  ];
  const owners = [1e9 + 1, 2].map((token, at) => ({ kind: "owns", at: 11_000 + at, token }));
  assert.match(await judge(consulLock, [restore, ...jobs]), /still runs after one has begun/);
  assert.match(await judge(lock, [restore, ...owners]), /owns with token 2 after/);
});

test("a lock may be vacant for one more TTL with each further member that is killed", async () => {
  const vacant = (end: number, ...killed: number[]) => judge(lock, killsAt(killed), end);
  assert.match(await vacant(36_000), /nobody owned it for 36/);
  assert.match(await vacant(36_000, 9_000, 9_001), /nobody owned it for 36/);
  assert.equal(await vacant(36_000, 9_000, 18_000), "");
  assert.match(await vacant(46_000, 9_000, 18_000), /nobody owned it for 46/);
});

test("a dead service may not stay longer because of further kills, with a data directory or without", async () => {
  const isRejected = async (host: string, at: number, ...killed: number[]): Promise<boolean> => {
    const list = { kind: "offered", by: "dig", service: "batch", addresses: [addressOf(host)], at };
    const records = [{ host, kind: "health", isAlive: false }, ...killsAt(killed), list];
    return /gets the dead batch/.test(await judge(services, records, at));
  };
  assert.ok(await isRejected("h3", 14_000));
  assert.ok(!(await isRejected("h3", 25_000, 5_000)));
  for (const host of ["h1", "h3"]) assert.ok(await isRejected(host, 27_000, 5_000, 12_000));
});

test("reports rejects a minute of harm without a report, and a report in a calm", async () => {
  const harm = (seconds: number): object[] =>
    Array.from({ length: seconds }, (_, at) => ({
      source: "dns",
      at: 1_000 * at,
      error: "timeout",
    }));
  const report = (at: number) => ({ kind: "fires", at, findings: ["QuorateMemberSaturated"] });
  assert.equal(await judge(reports, harm(55)), "");
  assert.equal(await judge(reports, [...harm(90), report(50_000)]), "");
  assert.match(await judge(reports, [...harm(90), report(70_000)]), /nothing was reported/);
  const calm = { source: "rig", kind: "calm", millis: 150_000 };
  assert.match(await judge(reports, [calm, report(50_000)]), /in a calm it reports/);
});

test("patroni rejects two primaries, a lost row, and a demotion by a short trouble", async () => {
  const run = ({ since = 51_000, runs = [[1, 2]], recoveredAt = 55_000 }): Promise<string> => {
    const records = [
      { kind: "row", at: 1_000, number: 2 },
      { source: "rig", kind: "impaired", how: "cut off", at: 10_000 },
      { source: "rig", kind: "recovered", how: "cut off", at: recoveredAt },
      { kind: "primary", at: 50_000, since: 0 },
      { kind: "demoted", at: 50_100 },
      { kind: "primary", at: 59_000, since, host: "h2" },
      { kind: "audit", call: 59_000, at: 59_001, runs, host: "h2" },
    ];
    return judge(patroni("consul"), records, 60_000);
  };
  assert.equal(await run({}), "");
  assert.match(await run({ since: 49_000 }), /^h1 is still a primary after h2/);
  assert.match(await run({ runs: [[1, 1]] }), /^the acknowledged row 2 is lost/);
  assert.match(await run({ recoveredAt: 49_000 }), /^the primary on h1 was stopped/);
});
