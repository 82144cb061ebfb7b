/**
 * A hundred services, with candidates, lock holders and watchers, through moved addresses and an
 * older copy of the store: everything is right again within one TTL and 5 s, and nobody was
 * restarted (R2, R3).
 */
import assert from "node:assert/strict";
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { cp, rm } from "node:fs/promises";
import { join } from "node:path";
import { after, afterEach, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { write } from "../support/cluster-requests.ts";
import { freePorts } from "../support/free-port.ts";
import type { MemberProcess } from "../support/member-process.ts";
import type { Answer, Order } from "./recipes-process.ts";

/** One process for each, with so many services. */
const ttlsSeconds = [2, 3, 5, 10, 30];
const servicesPerProcess = 20;
/** What everybody may take beside one TTL once the store serves. */
const slackMillis = 5_000;
/** What is not right by then never will be. */
const waitMillis = 180_000;

/** Who took longer than promised in the test under way. */
const late: string[] = [];
let cluster: ClusterProcesses;
let processes: readonly {
  readonly ttlSeconds: number;
  readonly child: ChildProcess;
  /** Rejects when it ends: nobody restarts it. */
  readonly ended: Promise<never>;
}[] = [];

before(async () => {
  cluster = await ClusterProcesses.start(3);
  const program = fileURLToPath(new URL("recipes-process.ts", import.meta.url));
  processes = ttlsSeconds.map((ttlSeconds) => {
    const child = fork(program, { execArgv: [] });
    const ended = once(child, "exit").then(() => assert.fail("R2: a process has ended"));
    // Noticed by the next question, not by its end after the tests.
    ended.catch(() => undefined);
    return { ttlSeconds, child, ended };
  });
  await askAll((ttlSeconds) => ({
    ...{ kind: "start", name: `ttl-${ttlSeconds}`, services: servicesPerProcess, ttlSeconds },
    endpoints: cluster.endpoints,
  }));
  await expectRight("the start", cluster.members);
  late.length = 0;
});
afterEach(() => {
  assert.deepEqual(late.splice(0), [], "R2: right, but later than one TTL and 5 s");
});
after(async () => {
  for (const { child } of processes) child.kill("SIGKILL");
  await cluster?.close();
});

/** Has every process do something. */
async function askAll(
  orderFor: (ttlSeconds: number) => Order,
): Promise<readonly (Answer & { readonly ttlSeconds: number })[]> {
  return Promise.all(
    processes.map(async ({ child, ended, ttlSeconds }) => {
      child.send(orderFor(ttlSeconds));
      const [answer] = (await Promise.race([once(child, "message"), ended])) as [Answer];
      return { ...answer, ttlSeconds };
    }),
  );
}

/** @param serving - Members that serve again, or soon: the time counts from then on */
async function expectRight(after: string, serving: readonly MemberProcess[]): Promise<void> {
  await write(serving);
  const answers = await askAll(() => ({ kind: "look", withinMillis: waitMillis }));
  const took = answers.map(({ ttlSeconds, tookMillis }) => `${ttlSeconds} s: ${tookMillis} ms`);
  console.log(`right after ${after}, by TTL: ${took.join(", ")}`);
  for (const { ttlSeconds, tookMillis, wrong } of answers) {
    assert.equal(wrong, "", `after ${after}`);
    const limitMillis = ttlSeconds * 1_000 + slackMillis;
    if (tookMillis > limitMillis) late.push(`TTL ${ttlSeconds} s: ${tookMillis} ms after ${after}`);
  }
}

async function killAll(): Promise<void> {
  await Promise.all(cluster.members.map((member) => member.kill()));
}

test("the store is put back to an older copy", async () => {
  const copyOf = ({ name }: MemberProcess): string => join(cluster.directory, `${name}-copy`);
  await killAll();
  for (const member of cluster.members) {
    await cp(member.dataDirectory, copyOf(member), { recursive: true });
  }
  await cluster.startAll();
  await expectRight("a copy was made", cluster.members);
  // More revisions than the restored store makes before everybody is connected to it.
  await write(cluster.members, 2_000);
  await askAll(() => ({ kind: "change" }));
  await killAll();
  for (const member of cluster.members) {
    await rm(member.dataDirectory, { recursive: true });
    await cp(copyOf(member), member.dataDirectory, { recursive: true });
  }
  await cluster.startAll();
  await expectRight("an older copy was restored", cluster.members);
});

test("a member comes back at another address, and another one goes", async () => {
  const [moved, gone, stays] = cluster.members;
  assert.ok(moved && gone && stays);
  await moved.kill();
  const [clientPort, peerPort] = await freePorts(2);
  const clientUrl = `http://${moved.host}:${clientPort}`;
  const peerUrl = `http://${moved.host}:${peerPort}`;
  await moved.start({
    flags: [
      ...["--listen-client-urls", clientUrl, "--advertise-client-urls", clientUrl],
      ...["--listen-peer-urls", peerUrl, "--initial-advertise-peer-urls", peerUrl],
    ],
  });
  await expectRight(`${moved.name} has moved`, [gone, stays]);
  await gone.kill();
  await expectRight(`${moved.name} is needed`, [stays]);
});
