/**
 * Plays a day on one store, and writes `outcome.json`. `main.ts` runs this in namespaces that end
 * with it.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { Day } from "../bad-day/day.ts";
import { hostsOf, operator } from "../bad-day/hosts.ts";
import { Journal, now } from "../bad-day/journal.ts";
import { Network } from "../bad-day/network.ts";
import type { Program } from "../bad-day/program.ts";
import { wait } from "../bad-day/troubles/trouble.ts";
import { Cluster, type Store } from "./cluster.ts";
import type { Outcome } from "./compare.ts";
import { type Client, drawPlan, modestHosts, type Mortal, proxyHost } from "./plan.ts";
import { measure, offersOf, watched } from "./witnesses.ts";

export interface PlayOptions {
  readonly seed: number;
  readonly only: readonly string[] | undefined;
  readonly store: Store;
  readonly logFolder: string;
}

/**
 * The least length of the troubles, the time after a rolling restart, and the longest wait for the
 * dead to go.
 */
const seconds = { day: 55, afterRestart: 15, afterDeath: 60 };

const { seed, only, store, logFolder } = JSON.parse(process.argv[2] ?? "") as PlayOptions;
process.stdin.resume().once("end", () => process.exit(1));
const plan = drawPlan(seed, only);
const journal = new Journal(`${logFolder}/journal.jsonl`);
const { members, clients } = hostsOf(3);
const all = [...members, ...clients, ...modestHosts, proxyHost, "j1", "s1", "x1"];
const hosts = { members, clients, aggregators: [], routers: [], balanced: [], all };
const network = await Network.create(all);
mkdirSync((process.env["TMPDIR"] = "/run/day"));
const releases = { release: store.release, initRelease: store.release };
const day = new Day({ hosts, network, journal, logFolder, ...releases, facesDisasters: false });
const cluster = new Cluster(day, store, plan.isProxied);
/** The job's user. Behind a proxy it is the others', so that only connections tell them apart. */
const jobUser = plan.isProxied ? "witness" : "guest";
const jobPrefix = plan.isProxied ? "day/job/" : "guest/";
const largePrefix = "day/large/";

const outcome = await play().catch((error: unknown): Outcome => ({ stuck: String(error) }));
writeFileSync(`${logFolder}/outcome.json`, JSON.stringify(outcome));
process.exit(0);

async function play(): Promise<Outcome> {
  await cluster.begin();
  const mortals = await startClients();
  const begin = now();
  journal.note(operator, "the troubles begin");
  if (plan.job !== undefined) {
    cluster.handicap("all members", { cores: plan.job.memberCores });
    cluster.runClient("batch", plan.job, { ...plan.job, key: jobPrefix }, jobUser);
  }
  if (plan.slowReader !== undefined)
    cluster.runClient("read-slowly", plan.slowReader, { ...plan.slowReader, key: largePrefix });
  const troubles = plan.troubles.map((trouble) => trouble.begin(cluster));
  cluster.applyHandicaps();
  for (const [mortal, programs] of mortals) void kill(mortal, programs);
  void examine();
  await Promise.all([
    wait(seconds.day),
    Promise.all(troubles).then(() => wait(seconds.afterRestart)),
  ]);
  for (const dusk = now(); ; await wait(1)) {
    const felt = measure(journal, plan, { begin, dusk, end: now() });
    const dead = Object.values(felt.gone);
    if (dead.every((each) => each.isGone || each.seconds >= seconds.afterDeath)) return felt;
  }
}

/**
 * Returns when all clients are served, with the programs of those that can die. Those start last, so
 * that the troubles meet their renewals at the same point, however long a store takes for the rest.
 */
async function startClients(): Promise<Map<Mortal, Program[]>> {
  const { job, slowReader, modest, holders, instances } = plan;
  const mortals = new Map<Mortal, Program[]>();
  const keys = Math.max(100, ...modest.map(({ listKeys }) => listKeys));
  await cluster.fill({ key: "day/small/", keys, valueBytes: 300 });
  if (slowReader !== undefined) await cluster.fill({ ...slowReader, key: largePrefix });
  if (job !== undefined && job.keys > 0) await cluster.fill({ ...job, key: jobPrefix });
  const observer = { name: "observer", host: operator, knows: "all members" } as const;
  cluster.runClient("observe", observer, { key: watched });
  for (const each of modest) {
    const key = `${each.name === "background" ? watched : "day/"}${each.name}`;
    cluster.runClient("ask", each, { ...each, key });
  }
  await untilServed(modest, (name) => journal.of(name, "writes").some(({ error }) => !error));
  for (const each of instances)
    mortals.set(each, [cluster.runClient("instance", each, {}), cluster.runAgent(each)]);
  await untilServed(instances, (name) => {
    const offer = offersOf(journal, plan).findLast(({ source }) => source === name);
    return offer?.addresses.length === instances.length;
  });
  for (const each of holders)
    mortals.set(each, [
      cluster.runClient("keep-lock", each, { ...each, key: watched + each.name }),
    ]);
  await untilServed(holders, (name) => journal.of(name, "holds").length > 0);
  return mortals;
}

function untilServed(all: readonly Client[], isServed: (name: string) => boolean): Promise<void> {
  return day.until("the clients", async () => {
    const late = all.map(({ name }) => name).filter((name) => !isServed(name));
    if (late.length > 0) throw new Error(`${late.join(", ")} not served`);
  });
}

async function kill({ name, host, diesAfter }: Mortal, programs: Program[]): Promise<void> {
  if (diesAfter === undefined) return;
  await wait(diesAfter);
  journal.note(host, "dies", { name });
  await Promise.all(programs.map((program) => program.stop("SIGKILL")));
}

/** Runs the doctor of the release that is played. etcd has none. */
async function examine(): Promise<void> {
  const note = (kind: string, text: string): void => {
    journal.add({ at: now(), host: operator, source: "doctor", kind, text });
  };
  await wait(10);
  if (store.etcd !== undefined) return note("absent", "");
  const flags = [`--endpoints=${day.endpoints.join()}`, ...day.credentials.flagsOf("root")];
  for (; ; await wait(10)) {
    // The doctor fails if it finds a problem.
    const text = await day
      .execute(operator, [`${store.release}/quoratectl`, "doctor", ...flags])
      .catch((error: unknown) => (error as { stdout?: string }).stdout ?? "");
    if (text !== "") note("reports", text);
  }
}
