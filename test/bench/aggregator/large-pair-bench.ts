/**
 * A pair with ten million series through a rollout, a change of rules and two deaths. See "A large
 * pair" in ../README.md.
 */
import { setTimeout as pause } from "node:timers/promises";
import { connect } from "@quorate/client";
import { RuleStore } from "@quorate/rule-store";
import { parseRules, planChanges } from "@quorate/rules";
import { AggregatorProgram } from "../../support/aggregator-program.ts";
import { untilExactly } from "../../support/deadline.ts";
import { freePorts } from "../../support/free-port.ts";
import { type Increase, Mix, mixSelectors } from "../../support/traffic/mix.ts";
import { cpuSeconds, memoryOf, writtenBytes } from "../process-usage.ts";
import { digits, mebibytes } from "../table.ts";
import { BalancedSender } from "./balanced-sender.ts";
import { CheckingReceiver } from "./checking-receiver.ts";
import { podLabels, startVmagent, vmagent } from "./contenders.ts";

const requestSamples = 2_000;
const queues = 16;
const waitMillis = 600_000;

/** What happens at the start of each scrape. */
const plan = [
  "the first scrape",
  "nothing",
  "nothing",
  "a rollout, and a rule changes",
  "the leader is killed",
  "nothing",
  "the follower loses its disk",
  "nothing",
  "nothing",
] as const;
/** vmagent has nothing to fail over to, so it only gets the scrapes before the first death. */
const peerScrapes = plan.indexOf("the leader is killed");

/** What some processes have used since they started. */
interface Usage {
  readonly seconds: number;
  readonly bytes: number;
}

/** @returns The lines of its report, each as soon as it is known. */
export async function* measureLargePair(series: number): AsyncGenerator<string> {
  // Ten million series are scraped every minute, and fewer at the same rate.
  const scrapeMillis = 1_000 * Math.max(4, Math.round(series * 6e-6));
  yield `${digits(series)} series of the mix, 300 rules, a scrape every ${scrapeMillis / 1_000} s`;
  yield* measurePair(series, scrapeMillis);
  if (vmagent !== undefined) yield* measurePeer(vmagent, series, scrapeMillis);
}

function rulesOf(scrapeMillis: number, ofFirst: readonly string[] = podLabels) {
  return mixSelectors[300].map((match, at) => {
    const without = at === 0 ? ofFirst : podLabels;
    return { name: `rule-${at}`, match, interval: `${scrapeMillis / 1_000}s`, without };
  });
}

async function* measurePair(series: number, scrapeMillis: number): AsyncGenerator<string> {
  const mix = new Mix(series, requestSamples, queues);
  const increases: Increase[] = [];
  mix.onIncrease = (increase) => void increases.push(increase);
  using receiver = await CheckingReceiver.start(series, scrapeMillis);
  const flags = [
    `--remote-write-url=${receiver.url}`,
    "--originals=send",
    `--max-series=${series}`,
  ];
  await using first = await AggregatorProgram.start({
    rules: { rules: rulesOf(scrapeMillis) },
    flags,
  });
  const otherUrl = `http://127.0.0.1:${(await freePorts(1))[0]}`;
  await using second = await first.startOther("b", otherUrl, flags);
  const sender = new BalancedSender(mix, [first.url, otherUrl], scrapeMillis);

  /** What the processes that were killed have used. */
  const dead: Usage[] = [];
  const notes: string[] = [];
  let peakBytes = 0;
  const usage = async (): Promise<Usage> => {
    const pids = [first.pid, second.pid];
    for (const pid of pids)
      peakBytes = Math.max(peakBytes, (await memoryOf([pid])).residentBytesMax);
    return totalOf([...dead, ...(await Promise.all(pids.map(usageOf)))]);
  };
  const restart = async (what: string, losesDisk: boolean): Promise<void> => {
    await usage();
    dead.push(await usageOf(first.pid));
    const beginMillis = Date.now();
    await first.restart({ losesDisk });
    await untilExactly(waitMillis, "the replica to be in sync", () => isInSync(first.url));
    notes.push(`  ${what}: in sync after ${digits((Date.now() - beginMillis) / 1_000)} s`);
  };

  let trouble: Promise<void> = Promise.resolve();
  const scrape = async function* (what: (typeof plan)[number]): AsyncGenerator<string> {
    const before = await usage();
    const samplesBefore = sender.samples;
    sender.slowestMillis = 0;
    if (what === "a rollout, and a rule changes") {
      mix.rollOut();
      await changeRule(first.endpoints, scrapeMillis);
    }
    if (what === "the leader is killed") trouble = restart("the former leader", false);
    if (what === "the follower loses its disk")
      trouble = trouble.then(() => restart("the replica with an empty disk", true));
    trouble.catch(() => undefined);
    await sender.scrape();
    const { seconds } = await usage();
    const micros = (1e6 * (seconds - before.seconds)) / (sender.samples - samplesBefore);
    yield `${what}: ${digits(micros)} us a sample, ${paceOf(sender)}`;
    yield* notes.splice(0);
  };
  for (const what of plan) yield* scrape(what);
  // The last window closes only while samples come.
  const lastEndMillis = Math.floor(Date.now() / scrapeMillis - 1) * scrapeMillis;
  let isMended = false;
  void trouble.catch(() => undefined).then(() => (isMended = true));
  const isOver = (): boolean => isMended && receiver.windows.has(lastEndMillis);
  for (const endMillis = Date.now() + waitMillis; !isOver() && Date.now() < endMillis;)
    yield* scrape("nothing");
  await trouble;
  await sender.finish();
  await untilQuiet(receiver);

  const { seconds, bytes } = await usage();
  yield `the pair: ${digits((1e6 * seconds) / sender.samples)} us and ${digits(bytes / sender.samples)} bytes written for a sample, a peak of ${mebibytes(peakBytes)} MiB in one replica`;
  const windows = [...receiver.windows].filter(([endMillis]) => endMillis <= lastEndMillis);
  const ages = windows.map(([endMillis, { arrivedMillis }]) => (arrivedMillis - endMillis) / 1_000);
  yield `  a window's last result arrived after ${ages.map(digits).join(", ")} s`;
  const lost = sender.passed - receiver.samples;
  const wrong = wrongTotals(increases, receiver, scrapeMillis, lastEndMillis);
  yield `  ${lost} samples were lost, ${receiver.repeated} were sent again, and ${wrong.length} increases were wrong`;
  if (lost === 0 && wrong.length === 0) return;
  process.stderr.write(`${first.log}\n${second.stderr}\n`);
  throw new Error(`The pair is not exact: ${wrong.slice(0, 5).join("; ")}`);
}

async function* measurePeer(
  binary: string,
  series: number,
  scrapeMillis: number,
): AsyncGenerator<string> {
  const mix = new Mix(series, requestSamples, queues);
  const rules = rulesOf(scrapeMillis).map((rule) => ({ ...rule, keep_metric_names: true }));
  await using peer = await startVmagent(binary, "aggregator", rules);
  const sender = new BalancedSender(mix, peer.urls, scrapeMillis);
  for (const what of plan.slice(0, peerScrapes)) {
    const before = await usageOf(peer.pid);
    const samplesBefore = sender.samples;
    sender.slowestMillis = 0;
    if (what === "a rollout, and a rule changes") mix.rollOut();
    await sender.scrape();
    const { seconds } = await usageOf(peer.pid);
    const micros = (1e6 * (seconds - before.seconds)) / (sender.samples - samplesBefore);
    yield `vmagent, ${what.split(",")[0]}: ${digits(micros)} us a sample, ${paceOf(sender)}`;
  }
  await sender.finish();
  const { seconds, bytes } = await usageOf(peer.pid);
  const { residentBytesMax } = await memoryOf(peer.pids);
  yield `vmagent: ${digits((1e6 * seconds) / sender.samples)} us and ${digits(bytes / sender.samples)} bytes written for a sample, a peak of ${mebibytes(residentBytesMax)} MiB`;
}

function paceOf({ slowestMillis, behindMillis }: BalancedSender): string {
  return `the slowest request ${digits(slowestMillis)} ms, the sender ${digits(behindMillis / 1_000)} s behind`;
}

async function usageOf(pid: number): Promise<Usage> {
  return { seconds: await cpuSeconds([pid]), bytes: await writtenBytes(pid) };
}

function totalOf(all: readonly Usage[]): Usage {
  return all.reduce((sum, each) => ({
    seconds: sum.seconds + each.seconds,
    bytes: sum.bytes + each.bytes,
  }));
}

/** Makes the first rule leave out one more label, so that all its results are new series. */
async function changeRule(endpoints: readonly string[], scrapeMillis: number): Promise<void> {
  await using client = connect({ endpoints });
  const rules = rulesOf(scrapeMillis, [...podLabels, "container"]);
  const [document = {}] = parseRules(JSON.stringify({ rules }));
  const options = { author: "bench" };
  await new RuleStore(client).change("default", (all) => planChanges(all, document), options);
}

async function isInSync(url: string): Promise<true | undefined> {
  const response = await fetch(`${url}/status`);
  const { id, inSync } = (await response.json()) as { id: string; inSync?: string[] };
  return inSync?.includes(id) === true || (await pause(250, undefined));
}

async function untilQuiet(receiver: CheckingReceiver): Promise<void> {
  for (let before = -1; receiver.samples !== before; await pause(5_000)) before = receiver.samples;
}

/**
 * Compares what each job's sums have gained in each window with what its pods have counted there.
 */
function wrongTotals(
  increases: readonly Increase[],
  { windows }: CheckingReceiver,
  windowMillis: number,
  lastEndMillis: number,
): readonly string[] {
  const differences = new Map<string, number>();
  const add = (job: string, endMillis: number, amount: number): void => {
    const key = `${job} until ${new Date(endMillis).toJSON()}`;
    if (endMillis <= lastEndMillis) differences.set(key, (differences.get(key) ?? 0) + amount);
  };
  for (const { job, atMillis, amount } of increases)
    add(job, (Math.floor(atMillis / windowMillis) + 1) * windowMillis, -amount);
  for (const [endMillis, window] of windows)
    for (const [job, amount] of window.increases) add(job, endMillis, amount);
  // The least that a series gains is 1. The rest is the rounding of `_sum`.
  const wrong = [...differences].filter(([, difference]) => Math.abs(difference) > 1e-3);
  return wrong.map(([key, difference]) => `${key} by ${difference}`);
}
