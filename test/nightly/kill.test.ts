/**
 * Members killed at each kind of operation on their files: they start again by themselves, and
 * nothing that was acknowledged is lost (B1, B14, P4 to P8).
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { connect, EtcdError } from "@quorate/client";
import { checkLoad } from "../support/check-load.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { leaderOf, statusOf, write } from "../support/cluster-requests.ts";
import { Load } from "../support/load.ts";
import type { MemberProcess } from "../support/member-process.ts";
import { type FileOperation, killWrapper, operationsIn, traceWrapper } from "./file-operations.ts";

/** Small files and short intervals: all of a life in a second or two. */
const flags = [
  ...["--snapshot-count=40", "--snapshot-catchup-entries=10", "--wal-segment-bytes=16384"],
  "--backend-batch-interval=20ms",
];

/** All that a member does to its files; returns the revision up to which it compacted. */
async function work(member: MemberProcess): Promise<number> {
  await using client = connect({ endpoints: [member.endpoint], defaultDeadlineMillis: 10_000 });
  let compacted = 1;
  try {
    for (let round = 0; round < 2; round += 1) {
      for (let count = 0; count < 100; count += 1) await client.put("filler", "x".repeat(300));
      const { revision } = await client.range("filler");
      // Before it is asked for: what becomes of it may stay unknown.
      compacted = revision - 20;
      await client.compact(compacted);
      await client.maintenance.defragment({});
    }
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    // It was killed.
  }
  return compacted;
}

for (const isFirst of [true, false]) {
  test(`a lone member at each operation of ${isFirst ? "its first" : "another"} life`, async () => {
    await using traced = await ClusterProcesses.create(1, { flags });
    const [model] = traced.members;
    assert.ok(model);
    const trace = join(traced.directory, "trace");
    if (!isFirst) {
      await model.start();
      await model.stop();
    }
    await model.start({ wrapper: traceWrapper(trace) });
    await work(model);
    await model.stop();
    const operations = await operationsIn(trace, model.dataDirectory);
    assert.ok(operations.length > 20, "a life has many operations");
    let killed = 0;
    for (const operation of operations) {
      for (const nth of [1, 3]) if (await killAt(operation, nth, isFirst)) killed += 1;
    }
    console.log(`${killed} kills at ${operations.length} kinds of operations`);
    assert.ok(killed >= operations.length * 0.8, "most lives come to their operation");
  });
}

/** A life up to an operation, and the next one; returns whether the first came to it. */
async function killAt(operation: FileOperation, nth: number, isFirst: boolean): Promise<boolean> {
  await using cluster = await ClusterProcesses.create(1, { flags });
  const member = cluster.member(0);
  if (!isFirst) {
    await member.start();
    await write([member], 30, 300);
    await member.stop();
  }
  member.launch({ wrapper: await killWrapper(operation, nth, member.dataDirectory) });
  const ready = member.logged(/ready to serve client requests/);
  if (await isFulfilled(ready)) {
    await using load = new Load("killed", cluster.endpoints);
    const compacted = await work(member);
    const { signal } = await member.stop();
    await member.start();
    await load.acknowledged(2);
    await load.stop();
    await checkLoad(cluster.endpoints, load, compacted + 1);
    return signal === "SIGKILL";
  }
  assert.equal((await member.ended()).signal, "SIGKILL", member.log.join("\n"));
  await member.start();
  await write([member]);
  return true;
}

test("a member that receives a state, at each operation of that", async () => {
  await using cluster = await ClusterProcesses.start(3, { flags });
  const [late, ...others] = cluster.members;
  assert.ok(late);
  const trace = join(cluster.directory, "trace");
  await late.kill();
  await write(others, 200, 300);
  await late.start({ wrapper: traceWrapper(trace) });
  await late.logged(/installed snapshot/);
  const operations = await operationsIn(trace, late.dataDirectory);
  const received = operations.filter(({ file }) => file.startsWith("received state"));
  assert.ok(received.length > 8, "it writes the state");
  for (const operation of received) {
    await late.kill();
    await write(others, 100, 300);
    const { raftTerm, raftAppliedIndex } = await statusOf(await leaderOf(cluster));
    // The copy is of a moment that is still to come.
    const states = Array.from({ length: 20 }, (_, ahead) => {
      const numbers = [BigInt(raftTerm), BigInt(raftAppliedIndex) + BigInt(ahead)];
      return `${numbers.map((each) => each.toString(16).padStart(16, "0")).join("-")}.snap.db`;
    });
    const data = late.dataDirectory;
    late.launch({ wrapper: await killWrapper(operation, 1, data, states) });
    const { signal } = await late.ended();
    assert.equal(signal, "SIGKILL", `it comes to ${operation.call} ${operation.file}`);
  }
  await late.start();
  await using load = new Load("after", cluster.endpoints);
  await load.acknowledged(10);
  await load.stop();
  await checkLoad(cluster.endpoints, load);
});

async function isFulfilled(promise: Promise<unknown>): Promise<boolean> {
  return promise.then(
    () => true,
    () => false,
  );
}
