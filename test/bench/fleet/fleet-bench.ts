/** Service discovery for many hosts: see "A fleet" in ../README.md. */
import { loadavg } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import type { AgentProcess } from "../../support/agent-process.ts";
import { untilExactly } from "../../support/deadline.ts";
import { throttle } from "../../support/throttle.ts";
import { cpuSeconds, memoryOf } from "../process-usage.ts";
import { median } from "../statistics.ts";
import { digits, mebibytes } from "../table.ts";
import { instancesPerHost, maxSubscribers, nameOf } from "./layout.ts";
import { ask, createToken, holdLock, measureAgent, startRealAgent } from "./real-agents.ts";
import { SecuredCluster } from "./secured-cluster.ts";
import { StandIns } from "./stand-ins.ts";

export interface FleetOptions {
  readonly hosts: number;
  /**
   * How long the fleet rests. After a trouble it is watched as long, so this should exceed the
   * nodes' TTL.
   */
  readonly restMillis: number;
  /** Where the members' profiles of the start and of the rest go; undefined for none. */
  readonly profileFolder: string | undefined;
}

/** What the members have done in some time. */
interface Usage {
  readonly seconds: number;
  readonly cpuSeconds: number;
  /** The growth of a metric, over all its series or those with a text in their labels. */
  growth(metric: string, label?: string): number;
}

const waitMillis = 300_000;
const received = "grpc_server_msg_received_total";

/** @returns The lines of its report. */
export async function* measureFleet(options: FleetOptions): AsyncGenerator<string> {
  const { hosts, restMillis, profileFolder } = options;
  await using cluster = new SecuredCluster();
  const names = Array.from({ length: hosts }, (_, host) => nameOf(host));
  const [one, two, third, ...others] = await cluster.start(["a1", "a2", "measured", ...names]);
  if (!one || !two || !third) throw new Error("Cannot connect the real agents");
  await using owner = await startRealAgent(cluster, "a1", one);
  await using standby = await startRealAgent(cluster, "a2", two);
  const asking = { token: await createToken(owner), hosts, restMillis: restMillis / 4 };
  const empty = await measureAgent(cluster, third, asking);
  using standIns = new StandIns();
  await standIns.create(others);
  const fleet = new Fleet(cluster, standIns, options);
  const profiled = (name: string, work: () => Promise<unknown>): Promise<Usage> =>
    profileFolder === undefined
      ? fleet.usageOf(work)
      : cluster.profile(`${profileFolder}/fleet-${name}`, () => fleet.usageOf(work));
  yield `${hosts} hosts, ${hosts * instancesPerHost} instances. Processor time is that of all three members; * marks wall-clock time.`;

  const start = await profiled("start", () => standIns.start());
  yield `first start: ${digits(start.seconds)} s*, ${digits((1e3 * start.cpuSeconds) / hosts)} ms of processor time for each host`;
  const full = await measureAgent(cluster, third, asking);
  yield `a real agent: ${mebibytes(full.residentBytes)} MiB, ${digits(full.residentBytes / empty.residentBytes)} times as much as in an empty cluster`;
  yield `  it reads ${digits(full.startBytes / 1e3)} kB to start, and ${digits(full.askedBytes / 1e3)} kB for ten services`;

  await standIns.call("takeWronged");
  // The members still collect the garbage of the start.
  await delay(restMillis);
  const sentBefore = await fleet.sent();
  const rest = await profiled("rest", () => delay(restMillis));
  const restingRate = ((await fleet.sent()) - sentBefore) / rest.seconds;
  const perHost = (count: number): string => digits(count / rest.seconds / (hosts + 2));
  const methods = ["Follow", "LeaseKeepAlive", "Range", "Txn", "Watch", "AuthStatus"];
  yield `at rest: ${digits(rest.cpuSeconds / rest.seconds)} of a core, ${await fleet.wronged()}`;
  yield `  a host sends ${perHost(rest.growth(received))} messages a second: ${methods.map((method) => `${method} ${perHost(rest.growth(received, `"${method}"`))}`).join(", ")}`;
  yield `  in ${perHost(rest.growth("grpc_server_started_total"))} new calls; the members ask for a quorum ${digits(rest.growth("quorate_read_rounds_total") / rest.seconds)} times a second`;
  yield `  a member has ${mebibytes((await memoryOf(cluster.pids)).residentBytes / 3)} MiB, a deputy ${mebibytes((await memoryOf([standby.child.pid])).residentBytes)} MiB`;

  yield* fleet.changes(rest.cpuSeconds / rest.seconds);
  yield* fleet.overloads(restingRate, [await holdLock(owner, "a1"), await holdLock(standby, "a2")]);
  yield* fleet.troubles();
  yield await fleet.deaths(owner, asking.token);
  yield `load average of the machine: ${loadavg().map(digits).join(", ")}`;
}

/**
 * Measures only what a host costs the members, beyond what they need without hosts. That takes a
 * third of the time, so that sizes can be compared.
 */
export async function* measureGrowth(options: FleetOptions): AsyncGenerator<string> {
  const { hosts, restMillis, profileFolder } = options;
  await using cluster = new SecuredCluster();
  const names = Array.from({ length: hosts }, (_, host) => nameOf(host));
  const [one, two, ...others] = await cluster.start(["a1", "a2", ...names]);
  if (!one || !two) throw new Error("Cannot connect the real agents");
  await using _owner = await startRealAgent(cluster, "a1", one);
  await using _standby = await startRealAgent(cluster, "a2", two);
  using standIns = new StandIns();
  await standIns.create(others);
  const fleet = new Fleet(cluster, standIns, options);
  const measure = (name: string, work: () => Promise<unknown>): Promise<Usage> =>
    profileFolder === undefined
      ? fleet.usageOf(work)
      : cluster.profile(`${profileFolder}/fleet-${hosts}-${name}`, () => fleet.usageOf(work));
  const empty = await fleet.usageOf(() => delay(restMillis / 4));
  const emptyBytes = (await memoryOf(cluster.pids)).anonymousBytes;
  const lineOf = async (what: string, seconds: number, unit: string): Promise<string> => {
    const { anonymousBytes } = await memoryOf(cluster.pids);
    const kilobytes = (anonymousBytes - emptyBytes) / 3 / hosts / 1e3;
    const cost = `${digits((1e3 * seconds) / hosts)} ${unit} and ${digits(kilobytes)} kB of a member`;
    return `  ${what}: ${cost}, which has ${mebibytes(anonymousBytes / 3)} MiB; ${await fleet.wronged()}`;
  };
  const beyond = (rest: Usage, { cpuSeconds: used, seconds }: Usage): number =>
    used - (rest.cpuSeconds / rest.seconds) * seconds;

  yield `one of ${hosts} hosts takes of the processor time of all three members:`;
  const start = await measure("start", () => standIns.start());
  yield await lineOf(`first start, ${digits(start.seconds)} s*`, beyond(empty, start), "ms");
  // The members still collect the garbage of the start.
  await delay(restMillis / 2);
  const rest = await measure("rest", () => delay(restMillis));
  yield await lineOf("at rest", beyond(empty, rest) / rest.seconds, "ms a second");
  await cluster.backUp();
  await cluster.restore();
  await cluster.startMembers();
  const restore = await measure("restore", async () => {
    await fleet.untilCurrent();
    await delay(restMillis);
  });
  const seconds = restore.seconds - restMillis / 1e3;
  yield await lineOf(`after a restore, ${digits(seconds)} s*`, beyond(empty, restore), "ms");
}

/** What happens to a fleet that runs. */
class Fleet {
  readonly #cluster: SecuredCluster;
  readonly #standIns: StandIns;
  readonly #options: FleetOptions;
  #restingCores = 0;

  constructor(cluster: SecuredCluster, standIns: StandIns, options: FleetOptions) {
    this.#cluster = cluster;
    this.#standIns = standIns;
    this.#options = options;
  }

  async usageOf(work: () => Promise<unknown>): Promise<Usage> {
    const { pids } = this.#cluster;
    const before = await this.#cluster.metrics();
    const cpuBefore = await cpuSeconds(pids);
    const beginMillis = performance.now();
    await work();
    const cpuAfter = await cpuSeconds(pids);
    const seconds = (performance.now() - beginMillis) / 1e3;
    const after = await this.#cluster.metrics();
    const total = (members: typeof after, metric: string, label: string): number =>
      members
        .flatMap((each) => [...each])
        .filter(([series]) => series.split("{")[0] === metric && series.includes(label))
        .reduce((sum, [, value]) => sum + value, 0);
    return {
      seconds,
      cpuSeconds: cpuAfter - cpuBefore,
      growth: (metric, label = "") => total(after, metric, label) - total(before, metric, label),
    };
  }

  async wronged(): Promise<string> {
    return `${sum(await this.#standIns.call("takeWronged"))} living instances turn critical`;
  }

  async *changes(restingCores: number): AsyncGenerator<string> {
    const { hosts } = this.#options;
    const standIns = this.#standIns;
    this.#restingCores = restingCores;
    yield await this.#costOf("a flapping check", 200, (change) => {
      const host = Math.floor(change / 2) % hosts;
      return standIns.call("report", host, 1 + (host % 9), change % 2 ? "passing" : "critical");
    });
    const subscribers = Math.min(hosts, maxSubscribers);
    const delays: number[] = [];
    yield await this.#costOf("the same in the popular service", 20, async (change) => {
      const { changes } = await this.#heard();
      const beginMillis = Date.now();
      await standIns.call("report", 0, 0, change % 2 ? "passing" : "critical");
      const atMillis = await untilExactly(waitMillis, "the subscribers", async () => {
        const heard = await this.#heard();
        return heard.changes >= changes + subscribers ? heard.atMillis : undefined;
      });
      delays.push(atMillis - beginMillis);
    });
    yield `  it reaches ${subscribers} hosts in ${digits(median(delays))} ms*, at worst in ${digits(Math.max(...delays))} ms*`;
    // The restore will lose the deployment.
    await this.#cluster.backUp();
    const count = Math.min(1_000, 2 * hosts);
    const deploy = (at: number) => standIns.call("deploy", at % hosts, 10 + Math.floor(at / hosts));
    yield await this.#costOf(`each of ${count} instances that are replaced`, count, deploy, 20);
  }

  async sent(): Promise<number> {
    return sum(await this.#standIns.call("sent"));
  }

  /** @param locks - Each says whether it is still held. */
  async *overloads(
    restingRate: number,
    locks: readonly (() => Promise<boolean>)[],
  ): AsyncGenerator<string> {
    const { restMillis } = this.#options;
    const cluster = this.#cluster;
    const limit = async (cores: number, millis: number): Promise<void> => {
      const throttles = cluster.pids.map((pid) => throttle(pid, cores));
      await delay(millis);
      for (const each of throttles) each[Symbol.dispose]();
    };
    const troubles = {
      "members get a fifth of their need": () => limit(this.#restingCores / 3 / 5, 6 * restMillis),
      "members are paused": () => limit(0, restMillis),
      "all members are killed and started": async () => {
        await Promise.all(cluster.members.map((member) => member.kill()));
        await cluster.startMembers();
      },
    };
    for (const [name, trouble] of Object.entries(troubles)) {
      await this.#standIns.call("takeWronged");
      const before = await this.sent();
      const beginMillis = performance.now();
      await trouble();
      const seconds = (performance.now() - beginMillis) / 1e3;
      const rate = ((await this.sent()) - before) / seconds;
      yield `${name}, ${digits(seconds)} s*: agents send ${digits(rate / restingRate)} times as much as at rest`;
      const recovery = await this.#recovery();
      const held = await Promise.all(locks.map((isHeld) => isHeld()));
      yield `  ${recovery}, ${held.filter((isHeld) => !isHeld).length} of ${held.length} locks are lost`;
    }
  }

  async *troubles(): AsyncGenerator<string> {
    const { hosts, restMillis } = this.#options;
    const cluster = this.#cluster;
    const standIns = this.#standIns;
    await standIns.call("takeWronged");
    await cluster.killLeader();
    yield `an election: ${await this.#recovery()}`;
    await cluster.startMembers();
    await cluster.restore();
    await cluster.startMembers();
    yield `a restore: ${await this.#recovery()}`;
    const usage = await this.usageOf(() => standIns.call("restart"));
    await delay(restMillis);
    yield `all agents restart: ${digits(usage.seconds)} s*, ${this.#millisEach(usage, hosts)} for each host, ${await this.wronged()}`;
  }

  /** A tenth of the hosts die at once. */
  async deaths(deputy: AgentProcess, token: string): Promise<string> {
    const count = Math.ceil(this.#options.hosts / 10);
    const usage = await this.usageOf(async () => {
      await this.#standIns.call("kill", this.#options.hosts - count);
      await untilExactly(waitMillis, "the dead hosts' checks", async () => {
        await delay(1_000);
        const checks = JSON.parse(await ask(deputy, token, "health/state/critical")) as unknown[];
        return checks.length >= count * (instancesPerHost + 1) || undefined;
      });
      await delay(this.#options.restMillis / 4);
    });
    const seconds = usage.seconds - this.#options.restMillis / 4e3;
    return `${count} hosts die: critical after ${digits(seconds)} s*, ${writesOf(usage, count)} and ${this.#millisEach(usage, count)} for each, ${await this.wronged()}`;
  }

  async #costOf(
    what: string,
    count: number,
    change: (number: number) => Promise<unknown>,
    parallel = 1,
  ): Promise<string> {
    const before = await this.#heard();
    const queue = Array.from({ length: count }).keys();
    const workOff = async (): Promise<void> => {
      for (const number of queue) await change(number);
    };
    const usage = await this.usageOf(async () => {
      await Promise.all(Array.from({ length: parallel }, workOff));
      await this.untilCurrent();
    });
    const told = ((await this.#heard()).changes - before.changes) / count;
    return `${what}: ${writesOf(usage, count)}, ${digits(told)} changes sent to hosts, ${this.#millisEach(usage, count)}`;
  }

  async #recovery(): Promise<string> {
    const { pids } = this.#cluster;
    const cpuBefore = await cpuSeconds(pids);
    const beginMillis = performance.now();
    await this.untilCurrent();
    const seconds = (performance.now() - beginMillis) / 1e3;
    const cpu = (await cpuSeconds(pids)) - cpuBefore;
    await delay(this.#options.restMillis);
    return `all agents are current after ${digits(seconds)} s* and ${digits(cpu)} s of processor time, ${await this.wronged()}`;
  }

  async untilCurrent(): Promise<void> {
    const sinceMillis = Date.now();
    await untilExactly(waitMillis, "all agents to be current", async () => {
      await delay(200);
      return (await this.#standIns.call("areCurrent", sinceMillis)).every(Boolean) || undefined;
    });
  }

  async #heard(): Promise<{ changes: number; atMillis: number }> {
    const heard = await this.#standIns.call("heard");
    const atMillis = Math.max(...heard.map((each) => each.atMillis));
    return { changes: sum(heard.map((each) => each.changes)), atMillis };
  }

  /** The processor time for each of some things, beyond that of a fleet at rest. */
  #millisEach({ cpuSeconds: used, seconds }: Usage, count: number): string {
    const millis = (1e3 * Math.max(0, used - this.#restingCores * seconds)) / count;
    return `${digits(millis)} ms of processor time`;
  }
}

/** Each member counts every put and every deletion. */
function writesOf(usage: Usage, count: number): string {
  const writes = usage.growth("etcd_mvcc_put_total") + usage.growth("etcd_mvcc_delete_total");
  return `${digits(writes / 3 / count)} writes`;
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
