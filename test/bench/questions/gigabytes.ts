import { setTimeout as sleep } from "node:timers/promises";
import { connect, type Client } from "@quorate/client";
import { ClusterProcesses, quorateCommand } from "../../support/cluster-processes.ts";
import { until, within } from "../../support/deadline.ts";
import { etcdBinary } from "../../support/etcd-process.ts";
import type { MemberProcess } from "../../support/member-process.ts";
import { commonFlags, type Peer, type Usage } from "../peer.ts";
import { cpuSeconds, memoryOf } from "../process-usage.ts";
import { scaleRepetitionsMax, type Question, type Sample, type Workbench } from "../question.ts";
import { valueBytes } from "./put.ts";

const name = "gigabytes";
/** Nothing here takes longer, or it has failed. */
const maxSeconds = 1_800;
const call = { deadlineMillis: maxSeconds * 1_000 };
/** Puts in a second of the one caller that goes on during maintenance. */
const canaryRate = 100;
const pollMillis = 100;

/** What maintenance costs with a large database, and what a caller feels of it. */
export const gigabytesQuestion: Question = {
  name,
  title: "10^6 keys of 1,200 B in over 2 GiB: load, restart, a new member and maintenance",
  group: "gigabytes",
  members: [1],
  needsEmptyPeer: true,
  repetitionsMax: scaleRepetitionsMax,
  measure: async (workbench, peer) => {
    const client = connect(peer.clientOptions);
    try {
      const snapshot = async (): Promise<void> => {
        for await (const _ of client.snapshot(call));
      };
      const keys = workbench.scale.manyKeys;
      const samples = [await measured(keys, peer, `${name}-load`, () => load(workbench, peer))];
      // After a load, memory that the load has left can hide what a snapshot allocates. After a
      // start, the map of the database is resident already and hides what a snapshot reads through
      // it.
      samples.push(await besideCaller(workbench, peer, `${name}-snapshot`, snapshot));
      if (peer.access === "plain") samples.push(await addMember(workbench, peer, client));
      await within(call.deadlineMillis, "the member to end", peer.cluster.member(0).stop());
      const begin = performance.now();
      peer.cluster.member(0).launch();
      await untilReady(peer.cluster.member(0));
      const seconds = (performance.now() - begin) / 1_000;
      samples.push(
        await sampleOf(keys, peer, `${name}-restart`, seconds, await peer.usageSinceStart()),
      );
      await peer.untilReady();
      samples.push(await besideCaller(workbench, peer, `${name}-snapshot-restarted`, snapshot));
      const { revision } = await client.put("last", "", call);
      const compact = (): Promise<void> => client.compact(revision, { ...call, physical: true });
      samples.push(await besideCaller(workbench, peer, `${name}-compaction`, compact));
      const defragment = async (): Promise<void> => {
        await client.maintenance.defragment({}, call);
      };
      samples.push(await measured(keys, peer, `${name}-defragment`, defragment));
      return samples;
    } finally {
      client.close();
    }
  },
};

async function load({ generator, scale }: Workbench, peer: Peer): Promise<void> {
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
}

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
 * Measures the leader alone, from the start of a learner until that serves and the leader is idle
 * again, so that a comparison of data would count too.
 */
async function addMember({ scale }: Workbench, peer: Peer, client: Client): Promise<Sample> {
  const command = peer.kind === "etcd" ? ([etcdBinary] as const) : quorateCommand;
  await using other = await ClusterProcesses.create(1, { command, flags: commonFlags });
  const leader = peer.cluster.member(0);
  const learner = other.member(0);
  const urlOf = ({ host, peerPort }: typeof leader): string => `http://${host}:${peerPort}`;
  const peerUrls = [urlOf(learner)];
  const { member } = await client.cluster.memberAdd({ peerUrls, isLearner: true }, call);
  const details: Record<string, number> = {};
  const cluster = `${leader.name}=${urlOf(leader)},new=${urlOf(learner)}`;
  const flags = ["--name=new", `--initial-cluster=${cluster}`, "--initial-cluster-state=existing"];
  try {
    const sample = await measured(scale.manyKeys, peer, `${name}-new-member`, async () => {
      learner.launch({ flags });
      await untilReady(learner);
      const pids = [learner.pid ?? 0];
      details["its own CPU s"] = await cpuSeconds(pids);
      details["its own anonymous MiB"] = (await memoryOf(pids)).anonymousBytes / 2 ** 20;
      await until(call.deadlineMillis, "the leader to be idle", async () => {
        const before = await cpuSeconds(peer.pids);
        await sleep(2_000);
        return (await cpuSeconds(peer.pids)) - before < 0.1 || undefined;
      });
    });
    return { ...sample, details };
  } finally {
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
  return sampleOf(keys, peer, row, seconds, usage);
}

async function untilReady(member: MemberProcess): Promise<void> {
  const end = performance.now() + call.deadlineMillis;
  while (!member.log.some((line) => line.includes("ready to serve client requests"))) {
    if (!member.isRunning || performance.now() > end)
      throw new Error(`a member does not become ready:\n${member.log.slice(-5).join("\n")}`);
    await sleep(pollMillis);
  }
}

async function sampleOf(
  keys: number,
  peer: Peer,
  row: string,
  seconds: number,
  usage: Usage,
): Promise<Sample> {
  return {
    ...{ row, unit: "key", client: "-", operations: keys, seconds, usage, failures: 0 },
    ...{ latencies: undefined, generatorCpuSeconds: undefined, diskBytes: await peer.diskBytes() },
  };
}
