import { setTimeout as sleep } from "node:timers/promises";
import { connect, type Client } from "@quorate/client";
import { ClusterProcesses, quorateCommand } from "../../support/cluster-processes.ts";
import { within } from "../../support/deadline.ts";
import { etcdBinary } from "../../support/etcd-process.ts";
import { commonFlags, type Peer } from "../peer.ts";
import { cpuSeconds, memoryOf } from "../process-usage.ts";
import { scaleRepetitionsMax, type Question, type Sample, type Workbench } from "../question.ts";
import { valueBytes } from "./put.ts";

const name = "gigabytes";
/** Nothing here takes longer, or it has failed. */
const maxSeconds = 600;
const call = { deadlineMillis: maxSeconds * 1_000 };
/** Puts in a second of the one caller that goes on during maintenance. */
const canaryRate = 100;
const pollMillis = 100;

/** What maintenance costs with a large database, and what a caller feels of it. */
export const gigabytesQuestion: Question = {
  name,
  title: "10^6 keys of 1,200 B in over 2 GiB: a snapshot, a new member, a compaction",
  group: "gigabytes",
  members: [1],
  needsEmptyPeer: true,
  repetitionsMax: scaleRepetitionsMax,
  prepare: async ({ generator, scale }, peer) => {
    // Every fifth key is written twice, so that the compaction has something to remove.
    for (const keyStep of [1, 5]) {
      const keys = { keyPrefix: "many/", keyCount: Math.ceil(scale.manyKeys / keyStep), keyStep };
      const { failures } = await generator.run({
        ...{ kind: "closed", endpoints: await peer.endpoints(), connections: 4, callers: 16 },
        operation: { kind: "fill", ...keys, keysPerTxn: 100, valueBytes: 1_200 },
        bound: { seconds: maxSeconds },
      });
      if (failures > 0) throw new Error(`${failures} transactions failed while it was loaded`);
    }
  },
  measure: async (workbench, peer) => {
    const client = connect(peer.clientOptions);
    try {
      const snapshot = async (): Promise<void> => {
        for await (const _ of client.snapshot(call));
      };
      // After a load, memory that the load has left can hide what a snapshot allocates. After a start,
      // the map of the database is resident already and hides what a snapshot reads through it.
      const samples = [await besideCaller(workbench, peer, `${name}-snapshot`, snapshot)];
      if (peer.access === "plain") samples.push(await addMember(workbench, peer, client));
      await within(call.deadlineMillis, "the member to end", peer.cluster.member(0).stop());
      peer.cluster.member(0).launch();
      await peer.untilReady();
      samples.push(await besideCaller(workbench, peer, `${name}-snapshot-restarted`, snapshot));
      const { revision } = await client.put("last", "", call);
      const compact = (): Promise<void> => client.compact(revision, { ...call, physical: true });
      samples.push(await besideCaller(workbench, peer, `${name}-compaction`, compact));
      return samples;
    } finally {
      client.close();
    }
  },
};

/** Measures some work, and the Puts of a lone caller meanwhile. */
async function besideCaller(
  { canary, scale }: Workbench,
  peer: Peer,
  row: string,
  work: () => Promise<void>,
): Promise<Sample> {
  const spec = {
    kind: "open",
    endpoints: await peer.endpoints(),
    connections: 1,
    rate: canaryRate,
    operation: { kind: "put", keyPrefix: "canary/", keyCount: 1, valueBytes },
  } as const;
  // Compiles what the caller needs, while the store finishes what came before.
  await canary.run({ ...spec, bound: { seconds: scale.seconds } });
  const before = await memoryOf(peer.pids);
  const lone = canary.run({ ...spec, bound: { seconds: maxSeconds } });
  // Its failure is thrown below.
  lone.catch(() => undefined);
  const sample = await measured(scale.manyKeys, peer, row, work).finally(() => canary.stop());
  const { latencies, failures } = await lone;
  const addedBytes = (sample.usage?.residentBytesMax ?? Number.NaN) - before.residentBytes;
  const details = { "added MiB": addedBytes / 2 ** 20, "slowest Put ms": latencies.max };
  return { ...sample, latencies, failures, details };
}

/**
 * Measures the leader alone, from the start of a learner until that has applied everything.
 * Quorate's members then compare their data, which counts too; etcd's do not by default.
 */
async function addMember({ scale }: Workbench, peer: Peer, client: Client): Promise<Sample> {
  const command = peer.kind === "etcd" ? ([etcdBinary] as const) : quorateCommand;
  await using other = await ClusterProcesses.create(1, { command, flags: commonFlags });
  const [leader, learner] = [peer.cluster.member(0), other.member(0)];
  const urlOf = ({ host, peerPort }: typeof leader): string => `http://${host}:${peerPort}`;
  const peerUrls = [urlOf(learner)];
  const { member } = await client.cluster.memberAdd({ peerUrls, isLearner: true }, call);
  const { raftAppliedIndex } = await client.maintenance.status({}, call);
  const asking = connect({ endpoints: learner.endpoint });
  const details: Record<string, number> = {};
  const cpuBefore = await cpuSeconds(peer.pids);
  const hasCaughtUp = async (): Promise<boolean> => {
    if (leader.log.some((line) => line.includes('"sent snapshot"')))
      details["CPU s until sent"] ??= (await cpuSeconds(peer.pids)) - cpuBefore;
    if (peer.kind === "quorate") return leader.log.some((line) => line.includes("the same data"));
    const status = await asking.maintenance.status({}).catch(() => undefined);
    return status !== undefined && status.raftAppliedIndex >= raftAppliedIndex;
  };
  const cluster = `${leader.name}=${urlOf(leader)},new=${urlOf(learner)}`;
  const flags = ["--name=new", `--initial-cluster=${cluster}`, "--initial-cluster-state=existing"];
  try {
    const sample = await measured(scale.manyKeys, peer, `${name}-new-member`, async () => {
      learner.launch({ flags });
      for (const end = performance.now() + call.deadlineMillis; !(await hasCaughtUp());) {
        if (performance.now() > end) throw new Error("the new member does not catch up");
        await sleep(pollMillis);
      }
    });
    return { ...sample, details };
  } finally {
    asking.close();
    await client.cluster.memberRemove({ id: member?.id ?? 0n }, call);
  }
}

async function measured(
  keys: number,
  peer: Peer,
  row: string,
  work: () => Promise<void>,
): Promise<Sample> {
  const { result: seconds, usage } = await peer.measure(row, async () => {
    const begin = performance.now();
    await work();
    return (performance.now() - begin) / 1_000;
  });
  return {
    ...{ row, unit: "key", client: "-", operations: keys, seconds, usage, failures: 0 },
    ...{ latencies: undefined, generatorCpuSeconds: undefined, diskBytes: await peer.diskBytes() },
  };
}
