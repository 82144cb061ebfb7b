/**
 * Service discovery, beside Consul. Quorate's processor time is that of the agent and its member.
 */
import { memoryOf } from "../process-usage.ts";
import { digits, mebibytes } from "../table.ts";
import { consulVersion, startDiscoveryServer } from "./servers.ts";
import { Workload } from "./workload.ts";

const operations = [
  "registration, 500 to 1,000",
  "heartbeat",
  "health read",
  "DNS response",
  "DNS response, one instance",
  "change to 500 queries",
];

/** @returns The lines of its report. */
export async function* measureDiscovery(hasPeer: boolean): AsyncGenerator<string> {
  if (hasPeer) yield `compared with ${await consulVersion()}`;
  const peer = hasPeer ? await measureConsul() : [];
  const peerFirst = hasPeer ? await measureFirstRegistrations("consul") : undefined;
  const first = await measureFirstRegistrations("quorate");
  const owning = await measureFirstRegistrations("quorate", true);
  await using server = await startDiscoveryServer("quorate");
  using workload = new Workload(server);
  await workload.register(500);
  const small = await measure(workload, 1_000);
  const large = await measure(workload, 10_000);
  const line = (name: string, cells: readonly string[]) =>
    name.padEnd(28) + cells.map((cell) => cell.padStart(12)).join("");
  yield line("µs of processor time", ["Consul", "Quorate", "ratio", "at 10,000"]);
  yield line(
    "registration, 0 to 5,000",
    [peerFirst, first, peerFirst && first / peerFirst].map(digits),
  );
  yield line(
    "the same with --data-dir",
    [peerFirst, owning, peerFirst && owning / peerFirst].map(digits),
  );
  for (const [at, name] of operations.entries())
    yield line(
      name,
      [peer[at], small[at], peer[at] && (small[at] ?? 0) / peer[at], large[at]].map(digits),
    );
  const share = await workload.steadyShare();
  const { lastMillis } = await workload.change(1_000);
  const raw = await workload.change(1_000, "raw");
  const gzip = await workload.change(1_000, "raw, gzip");
  const { residentBytes } = await memoryOf(server.pids.slice(0, 1));
  yield `10,000 instances, a heartbeat every 10 s: the agent takes ${digits(share)} of a core and ${mebibytes(residentBytes)} MiB`;
  yield `a change reaches 1,000 waiting queries in ${digits(lastMillis)} ms if node:http reads the responses, in ${digits(raw.lastMillis)} ms on raw sockets, and in ${digits(gzip.lastMillis)} ms if these accept gzip`;
}

async function measureFirstRegistrations(
  kind: "quorate" | "consul",
  hasDataDirectory = false,
): Promise<number> {
  await using server = await startDiscoveryServer(kind, hasDataDirectory);
  using workload = new Workload(server);
  return await workload.register(5_000);
}

async function measureConsul(): Promise<readonly number[]> {
  await using server = await startDiscoveryServer("consul");
  using workload = new Workload(server);
  // Its heartbeats get dearer with every instance; this is its best case.
  await workload.register(100);
  const heartbeat = await workload.heartbeat();
  await workload.register(500);
  return await measure(workload, 1_000, heartbeat);
}

async function measure(
  workload: Workload,
  instances: number,
  heartbeat?: number,
): Promise<readonly number[]> {
  return [
    await workload.register(instances),
    heartbeat ?? (await workload.heartbeat()),
    await workload.healthRead(),
    await workload.dns(),
    await workload.dnsOfSingle(),
    (await workload.change(500)).cost,
  ];
}
