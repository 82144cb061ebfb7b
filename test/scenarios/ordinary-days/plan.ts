/** Draws an ordinary day: its clients and, independently of those, its troubles. */
import { SeededRandom } from "../../support/sim/index.ts";
import { type Trouble, troubles, usualTroubles } from "./troubles.ts";

/**
 * Members are named by the roles in which the trouble finds them, so that plays of a day are alike.
 */
export const roles = ["the leader", "follower 1", "follower 2"] as const;
const choices = [...roles, "all members"] as const;
export type Members = (typeof choices)[number];

export interface Client {
  readonly name: string;
  readonly host: string;
  readonly knows: Members;
}

/** A client with fixed rates, in requests a second. */
interface ModestClient extends Client {
  readonly reads: number;
  readonly listKeys: number;
  readonly writes: number;
  readonly deadlineSeconds: number;
}

/** The holder of a lock, or a host with an agent and an instance. */
export interface Mortal extends Client {
  /** Seconds after the troubles begin. */
  readonly diesAfter: number | undefined;
  readonly ttlSeconds: number;
}

interface Job extends Client {
  readonly workers: number;
  readonly sharesConnection: boolean;
  /** How many keys it lists at once. With none, it writes. */
  readonly keys: number;
  readonly valueBytes: number;
  readonly pauseMillis: number;
  /** The limit of each member's container, without which a job would take the whole machine. */
  readonly memberCores: number;
}

/** A client far away, whose workers list all of a large prefix. */
interface SlowReader extends Client {
  readonly workers: number;
  readonly keys: number;
  readonly valueBytes: number;
  /** The speed of each worker's link. */
  readonly bytesPerSecond: number;
}

export interface Plan {
  readonly modest: readonly ModestClient[];
  readonly holders: readonly Mortal[];
  readonly instances: readonly Mortal[];
  readonly job: Job | undefined;
  readonly slowReader: SlowReader | undefined;
  /**
   * Whether all clients reach the members through {@link proxyHost}, and the job has their user.
   */
  readonly isProxied: boolean;
  readonly troubles: readonly Trouble[];
}

type Clients = Omit<Plan, "troubles">;

/**
 * The hosts of modest clients and holders. Nothing else runs there, so an address says who is
 * meant.
 */
export const modestHosts = ["c1", "c2", "c3"];

export const proxyHost = "l1";

/** The default of an agent's `--node-ttl`. */
const nodeTtlSeconds = 15;

/** @param only - The names of the troubles, in place of drawn ones. */
export function drawPlan(seed: number, only?: readonly string[]): Plan {
  const random = new SeededRandom(BigInt(seed));
  const choice = random.split("troubles");
  const names = only ?? choice.shuffle([...usualTroubles]).slice(0, choice.between(1, 2));
  const clients = drawClients(random.split("clients"));
  const proxied = drawProxy(random.split("proxy"), clients);
  return {
    ...drawSlowReader(random.split("slow reader"), proxied),
    troubles: [...new Set(names)].map((name) => {
      const draw = troubles[name];
      if (draw !== undefined) return draw(random.split(name));
      throw new Error(`Cannot find "${name}": expected ${Object.keys(troubles).join(", ")}`);
    }),
  };
}

function drawClients(random: SeededRandom): Clients {
  const drawKnown = (): Members => (random.chance(0.4) ? "all members" : random.pick(roles));
  const client = (name: string, knows = drawKnown()) => {
    return { name, knows, host: random.pick(modestHosts) };
  };
  const rates = (reads: number, listKeys: number, writes: number) => {
    return { reads, listKeys, writes, deadlineSeconds: random.between(5, 10) };
  };
  const death = (dies: boolean) => ({ diesAfter: dies ? random.between(8, 15) : undefined });
  const instance = (number: number, knows: Members, dies: boolean): Mortal => {
    const names = { name: `instance-${number}`, host: `h${number}` };
    return { ...names, knows, ...death(dies), ttlSeconds: nodeTtlSeconds };
  };
  return {
    modest: [
      { ...client("background", "all members"), ...rates(0, 0, random.between(3, 6)) },
      {
        ...client("proxy"),
        ...rates(random.between(10, 30), random.between(50, 100), random.between(2, 5)),
      },
      // Each member has a client that knows only it, as Kubernetes' API servers do under kubeadm.
      ...roles.map((role, at) => ({ ...client(`local-${at + 1}`, role), ...rates(2, 1, 2) })),
    ],
    // Of each two holders that know the same members, one dies.
    holders: [...choices, ...choices].map((knows, at) => ({
      ...client(`lock-${at + 1}`, knows),
      ...death(at >= choices.length),
      ttlSeconds: random.between(10, 15),
    })),
    instances: [
      instance(1, "all members", false),
      instance(2, drawKnown(), true),
      instance(3, drawKnown(), random.chance(0.3)),
    ],
    job: random.chance(0.4) ? drawJob(random, drawKnown()) : undefined,
    slowReader: undefined,
    isProxied: false,
  };
}

/** Behind a proxy, half of the days have a job that sends a thousand writes at once. */
function drawProxy(random: SeededRandom, clients: Clients): Clients {
  if (!random.chance(0.3)) return clients;
  if (!random.chance(0.5)) return { ...clients, isProxied: true };
  const workers = 1_000;
  const valueBytes = 1_024 * random.between(128, 256);
  const job = {
    ...drawJob(random, random.pick(roles)),
    ...{ workers, sharesConnection: true, keys: 0, valueBytes },
    pauseMillis: writersPauseMillis(workers, valueBytes),
  };
  return { ...clients, job, isProxied: true };
}

/** Beside a slow reader, one more modest client asks the same member for lists of 100 to 150 kB. */
function drawSlowReader(random: SeededRandom, clients: Clients): Clients {
  if (!random.chance(0.25)) return clients;
  const knows = random.pick(roles);
  const slowReader = {
    ...{ name: "slow-reader", host: "s1", knows, workers: random.between(7, 12) },
    ...{ keys: 100 * random.between(30, 50), valueBytes: 10_000 },
    bytesPerSecond: 1_000 * random.between(100, 400),
  };
  const lister = {
    ...{ name: "lister", host: random.pick(modestHosts), knows, deadlineSeconds: 5 },
    ...{ reads: random.between(20, 40), listKeys: random.between(300, 450), writes: 1 },
  };
  return { ...clients, slowReader, modest: [...clients.modest, lister] };
}

/** Writers keep below 2 MB a second, which the disks can hold. */
function writersPauseMillis(workers: number, valueBytes: number): number {
  return Math.round((workers * valueBytes) / 2_000);
}

function drawJob(random: SeededRandom, knows: Members): Job {
  const workers = random.between(30, 90);
  const lists = random.chance(0.75);
  const valueBytes = lists ? random.between(100, 500) : 1_024 * random.between(16, 128);
  return {
    ...{ name: "job", host: "j1", knows, workers, sharesConnection: random.chance(0.3) },
    ...{ keys: lists ? 100 * random.between(10, 30) : 0, valueBytes },
    pauseMillis: lists ? 0 : writersPauseMillis(workers, valueBytes),
    memberCores: random.between(15, 25) / 100,
  };
}

export function describePlan(plan: Plan): string {
  const { modest, holders, instances, job, slowReader, troubles } = plan;
  const who = ({ name, host, knows }: Client): string => `${name} on ${host} knows ${knows}`;
  const fate = ({ diesAfter }: Mortal) => (diesAfter ? `dies after ${diesAfter} s` : "lives");
  const lines = [
    ...troubles.map(({ says }) => `trouble: ${says}`),
    ...modest.map((each) => {
      return `${who(each)}: ${each.reads} lists and ${each.writes} writes a second, each within ${each.deadlineSeconds} s`;
    }),
    ...holders.map((each) => `${who(each)}, has a TTL of ${each.ttlSeconds} s, and ${fate(each)}`),
    ...instances.map((each) => `${who(each)}, and ${fate(each)}`),
  ];
  if (job !== undefined) {
    const connections = job.sharesConnection ? "one connection" : "a connection each";
    const work = job.keys > 0 ? `list ${job.keys} values` : "write values";
    lines.push(
      `${who(job)}: ${job.workers} workers with ${connections} ${work} of ${job.valueBytes} bytes; each member has ${job.memberCores} of a core`,
    );
  }
  if (slowReader !== undefined) {
    const { workers, keys, valueBytes, bytesPerSecond } = slowReader;
    lines.push(
      `${who(slowReader)}: ${workers} workers list ${(keys * valueBytes) / 1e6} MB, each at ${bytesPerSecond / 1_000} kB a second`,
    );
  }
  if (plan.isProxied) lines.push(`all clients come through a proxy on ${proxyHost}`);
  return lines.map((line) => `  ${line}`).join("\n");
}
