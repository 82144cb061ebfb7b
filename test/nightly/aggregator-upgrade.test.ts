/**
 * Aggregators and routers of 0.6.0 are upgraded one process at a time, while a sender writes. Those
 * of earlier releases are all stopped first, as they are to go back. No acknowledged sample is
 * lost, and no total restarts.
 */
import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { describe, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { connect } from "@quorate/client";
import { RuleStore } from "@quorate/rule-store";
import { parseRules, planChanges } from "@quorate/rules";
import {
  longWindowMillis,
  Receiver,
  rules,
  Sender,
  timeOf,
  windowMillis,
} from "../integration/compatibility/scrapes.ts";
import { ChildProgram } from "../support/child-program.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { until } from "../support/deadline.ts";
import { buildRelease } from "../support/earlier-release.ts";
import { freePorts } from "../support/free-port.ts";

const second = await buildRelease("b6510989");
const laterReleases = {
  "80b8963e": await buildRelease("80b8963e"),
  "4647693e": await buildRelease("4647693e"),
  bdfbae34: await buildRelease("bdfbae34"),
  d54901d7: await buildRelease("d54901d7"),
};
const thisRelease = join(import.meta.dirname, "../../node_modules/.bin");
const waitMillis = 90_000;
/** How long each mix of the two releases runs. */
const stepMillis = 2 * windowMillis;

/**
 * The lateness, a window, the wait for a process that has stopped, and a second for the delivery.
 */
const stallMillis = 8_000 + windowMillis + 10_000 + 1_000;

/** An aggregator or a router, which keeps its flags from one release to the next. */
class Instance {
  readonly id: string;
  readonly url: string;
  readonly #flags: readonly string[];
  readonly #programs: ChildProgram[] = [];

  constructor(id: string, port: number, flags: readonly string[]) {
    this.id = id;
    this.url = `http://127.0.0.1:${port}`;
    this.#flags = [`--id=${id}`, `--listen-url=${this.url}`, ...flags];
  }

  launch(programs: string): void {
    const words = [`${programs}/quorate-aggregator`, ...this.#flags];
    this.#programs.push(new ChildProgram(process.execPath, words, { timeoutMillis: waitMillis }));
  }

  async start(programs: string): Promise<void> {
    this.launch(programs);
    await until(waitMillis, `${this.id} to be ready`, async () => {
      await pause(50);
      return await this.#get("/readyz");
    });
  }

  async stop(): Promise<void> {
    const program = this.#programs.at(-1);
    program?.signal("SIGTERM");
    assert.equal((await program?.end())?.code, 0, `the exit code of ${this.id}`);
  }

  async isLeader(): Promise<boolean> {
    return JSON.parse((await this.#get("/status")) ?? "{}").state === "leader";
  }

  async says(problem: RegExp): Promise<void> {
    await until(waitMillis, `${this.id} to say ${problem}`, async () => {
      await pause(50);
      return problem.test((await this.#get("/status")) ?? "") || undefined;
    });
  }

  /** @returns The ends of its logs. */
  async kill(): Promise<string> {
    let logs = "";
    for (const [at, program] of this.#programs.entries()) {
      program.signal("SIGKILL");
      const lines = (await program.end()).stderr.split("\n").slice(-25);
      logs += `\n${this.id} in its process ${at + 1}:\n${lines.join("\n")}`;
    }
    return logs;
  }

  async #get(path: string): Promise<string | undefined> {
    const signal = AbortSignal.timeout(waitMillis);
    const response = await fetch(this.url + path, { signal }).catch(() => undefined);
    const text = await response?.text();
    return response?.ok ? text : undefined;
  }
}

type Part = "routers" | "followers" | "leaders";

interface Course {
  /** The release at first, and those to which all processes change, one after the other. */
  readonly releases?: readonly string[];
  readonly downMillis?: number;
  /** Whether this release has run before, and was taken back to 0.2.0 as the manual says. */
  readonly wasTakenBack?: boolean;
  /** The replicas that are first upgraded alone, against the manual. */
  readonly hasty?: "followers" | "leaders";
}

/** Starts a pair, or two routers and two shard sets if `order` has routers, and upgrades them. */
async function upgrade(order: readonly Part[], course: Course = {}): Promise<void> {
  const { releases: [earlier = "", ...later] = [second, thisRelease], downMillis = 0 } = course;
  await using cluster = await ClusterProcesses.start(1);
  await using receiver = new Receiver();
  const store = `--endpoints=${cluster.endpoints.join()}`;
  const output = `--remote-write-url=${await receiver.listen()}`;
  const flags = [store, output, "--originals=send", "--lateness=8s"];
  const isRouted = order.includes("routers");
  const ids = isRouted ? ["a1", "a2", "a3", "a4", "r1", "r2"] : ["a1", "a2"];
  const ports = await freePorts(ids.length);
  const all = ids.map((id, at) => {
    const own = [...flags, `--data-dir=${cluster.directory}/${id}`];
    return new Instance(id, ports[at] ?? 0, id.startsWith("r") ? [store, "--role=router"] : own);
  });
  const replicas = all.slice(0, 4);
  const routers = all.slice(4);
  await addRules(cluster.endpoints);
  if (isRouted) {
    const places = replicas.map(({ id, url }) => `${id}=${url},group=${id}`);
    const words = [`${earlier}/quoratectl`, store, "aggregator", "placement", "init", ...places];
    const { code, stderr } = await ChildProgram.run(process.execPath, words);
    assert.equal(code, 0, stderr);
  }

  const events: string[] = [];
  const problems: string[] = [];
  try {
    if (course.wasTakenBack === true) {
      for (const each of all) await each.start(thisRelease);
      for (const each of all) await each.stop();
      for (const { id } of all) await rm(`${cluster.directory}/${id}`, { recursive: true });
    }
    await Promise.all(all.map((each) => each.start(earlier)));
    const queues = isRouted ? [routers] : replicas.map((each) => [each]);
    const roll = async (release: string): Promise<void> => {
      const leaders = await leadersOf(replicas);
      const followers = replicas.filter((each) => !leaders.includes(each));
      const ordered = order.flatMap((part) => ({ routers, followers, leaders })[part]);
      if (!(earlier === laterReleases.d54901d7 && release === thisRelease)) {
        if (course.hasty !== undefined) {
          for (const instance of { followers, leaders }[course.hasty]) {
            await instance.stop();
            instance.launch(release);
            await instance.says(/runs a release before 0\.6\.0: a rolling upgrade goes from/);
          }
          await pause(stepMillis);
        }
        for (const instance of ordered) await instance.stop();
        await pause(downMillis);
        return void (await Promise.all(all.map((each) => each.start(release))));
      }
      for (const instance of ordered) {
        events.push(`${timeOf(Date.now())} SIGTERM to ${instance.id}`);
        await instance.stop();
        await instance.start(release);
        events.push(`${timeOf(Date.now())} ${instance.id} is ready`);
        await pause(stepMillis);
        const dueMillis = Date.now() - stallMillis;
        if (!receiver.hasReached(dueMillis))
          problems.push(`the results until ${timeOf(dueMillis)} have stalled`);
      }
    };
    const rollAll = async (): Promise<void> => {
      for (const [at, release] of later.entries()) {
        // Otherwise one process restarts twice in a row, and the waits for it add up.
        if (at > 0) await pause(stallMillis);
        await roll(release);
      }
    };
    await underLoad(queues, receiver, rollAll, problems);
  } catch (error) {
    problems.unshift(String(error));
  }
  const logs = await Promise.all(all.map((each) => each.kill()));
  const rejected = [`The receiver rejected ${receiver.rejected.length} requests`];
  const report = [problems, events, [...rejected, ...receiver.rejected.slice(0, 5)], logs];
  if (problems.length > 0) assert.fail(report.map((lines) => lines.join("\n")).join("\n\n"));
}

/** Adds the rules as if they had always been in force. */
async function addRules(endpoints: readonly string[]): Promise<void> {
  await using client = connect({ endpoints });
  const store = new RuleStore(client);
  const options = { author: "test", cutoverNanos: 1n };
  const [document = {}] = parseRules(JSON.stringify({ rules }));
  await store.createNamespace("default", options);
  await store.change("default", (present) => planChanges(present, document), options);
}

function leadersOf(replicas: readonly Instance[]): Promise<readonly Instance[]> {
  return until(waitMillis, "a leader of each shard set", async () => {
    const leads = await Promise.all(replicas.map((each) => each.isLeader()));
    const leaders = replicas.filter((_, at) => leads[at]);
    return leaders.length === replicas.length / 2 ? leaders : undefined;
  });
}

/** Runs `roll` once results arrive, and adds to `problems` what was lost. */
async function underLoad(
  queues: readonly (readonly Instance[])[],
  receiver: Receiver,
  roll: () => Promise<void>,
  problems: string[],
): Promise<void> {
  const nextEnd = (millis: number): number => Math.ceil(Date.now() / millis) * millis;
  const firstMillis = nextEnd(windowMillis);
  const senders = queues.map(
    (queue) =>
      new Sender(
        queue.map(({ url }) => url),
        firstMillis,
      ),
  );
  const unacknowledged = (end: number) => senders.flatMap((sender) => sender.problems(end));
  const reach = (end: number): Promise<boolean> =>
    until(waitMillis, `the results until ${timeOf(end)}`, async () => {
      await pause(100);
      return (receiver.hasReached(end) && unacknowledged(end).length === 0) || undefined;
    });
  // Aggregation begins with the first whole window after the first sample.
  const beginMillis = firstMillis + windowMillis;
  let endMillis = beginMillis + windowMillis;
  try {
    await reach(endMillis);
    await roll();
    endMillis = nextEnd(longWindowMillis);
    await reach(endMillis);
  } finally {
    problems.push(...unacknowledged(endMillis));
    problems.push(...receiver.problems({ firstMillis, beginMillis, endMillis }));
    await Promise.all(senders.map((sender) => sender[Symbol.asyncDispose]()));
  }
}

describe("an upgrade from b6510989 loses nothing", { concurrency: 2 }, () => {
  test("of a pair, the follower first", () => upgrade(["followers", "leaders"]));
  test("of a pair, the leader first", () => upgrade(["leaders", "followers"]));
  test("of a pair whose replicas are down for longer than the lateness", () =>
    upgrade(["leaders", "followers"], { downMillis: 22_000 }));
  test("of routers, then leaders, then followers", () =>
    upgrade(["routers", "leaders", "followers"]));
  test("of a pair whose follower is first upgraded alone, and says why it waits", () =>
    upgrade(["followers", "leaders"], { hasty: "followers" }));
  test("of a pair that was taken back before", () =>
    upgrade(["followers", "leaders"], { wasTakenBack: true }));
});

describe(
  "a rolling upgrade from bdfbae34 is refused, and a full stop loses nothing",
  { concurrency: 2 },
  () => {
    const releases = [laterReleases.bdfbae34, thisRelease];
    for (const hasty of ["followers", "leaders"] as const)
      test(`with the ${hasty} first`, () => upgrade(["followers", "leaders"], { releases, hasty }));
  },
);

for (const [commit, programs] of Object.entries(laterReleases))
  describe(
    `an upgrade from ${commit} loses nothing, and restarts no total`,
    { concurrency: 2 },
    () => {
      const releases = [programs, thisRelease];
      test("of a pair, the leader first", () => upgrade(["leaders", "followers"], { releases }));
      test("of a pair, the follower first, then back, and then again", () =>
        upgrade(["followers", "leaders"], { releases: [...releases, ...releases] }));
      test("of followers, then leaders, then routers", () =>
        upgrade(["followers", "leaders", "routers"], { releases }));
    },
  );
