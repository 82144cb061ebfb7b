/**
 * Judges what Quorate says of itself. Prometheus evaluates the shipped alerts, and the doctor
 * examines the cluster. Harm that another witness sees for over a minute must have been reported,
 * and a calm has no report.
 */
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { Prometheus } from "../../../support/prometheus.ts";
import type { Day } from "../day.ts";
import { type History, seconds, type Span } from "../history.ts";
import { operator } from "../hosts.ts";
import { type AnyEntry, type Entry, type Finding, now } from "../journal.ts";
import { prometheusSettingsOf } from "../platform.ts";
import { examine, findUnnamed, namedWithinMillis, tolerated } from "./doctor.ts";
import type { Witness } from "./witness.ts";

type Report = Entry & { readonly findings: readonly string[] };

const lookMillis = 10_000;
/** A call that takes longer than this counts as harm. */
const slowMillis = 2_000;
/**
 * Records of harm that are at most this far apart belong together. A call may wait 4 s, and a login
 * as long.
 */
const gapMillis = 10_000;

export const reports: Witness = {
  async start(day, source) {
    void examine(day, source, lookMillis);
    void followAlerts(day, source, await startPrometheus(day));
  },
  check(history, source) {
    const { journal } = history;
    const all = journal.of<Report>(source, "finds", "fires").filter(isOfTrouble);
    const needless = journal.of<{ millis: number }>("rig", "calm").flatMap(({ at, millis }) => {
      const report = all.find((each) => each.at > at && each.at < at + millis);
      const says = `in a calm it reports ${report?.findings.join("; ")}`;
      return report === undefined ? [] : { at: report.at, says, evidence: [report] };
    });
    return [...needless, ...findUnreported(history, all), ...findUnnamed(journal, source)];
  },
};

/** The service `batch` dies again and again on purpose, and notices only explain other findings. */
function isOfTrouble({ findings }: Report): boolean {
  return findings.some((text) => !tolerated.test(text) && !/\bbatch\b|\(notice\)$/.test(text));
}

function findUnreported({ journal, hosts }: History, all: readonly Report[]): Finding[] {
  const isHarm = ({ source, at, call, error, service, addresses }: AnyEntry): boolean => {
    if (["rig", "reports", "greedy"].includes(source)) return false;
    if (service === "web" && Array.isArray(addresses) && addresses.length < hosts.clients.length)
      return true;
    return error !== undefined || (source === "registers" && at - Number(call) > slowMillis);
  };
  const harms = (journal.entries as AnyEntry[]).filter(isHarm);
  return [...Map.groupBy(harms, ({ source, host }) => `${source} on ${host}`)].flatMap(
    ([who, own]) =>
      runsOf(own).flatMap(({ begin, end }) => {
        const dueMillis = begin + namedWithinMillis;
        const isReported = all.some(({ at }) => at >= begin && at <= dueMillis);
        if (end <= dueMillis || isReported) return [];
        const says = `${who} was harmed from ${seconds(begin)} to ${seconds(end)}, and nothing was reported within a minute`;
        return { at: dueMillis, says, evidence: own.filter(({ at }) => at === begin) };
      }),
  );
}

function runsOf(harms: readonly Entry[]): Span[] {
  const runs: { begin: number; end: number }[] = [];
  for (const { at } of harms.toSorted((one, other) => one.at - other.at)) {
    const last = runs.at(-1);
    if (last !== undefined && at - last.end <= gapMillis) last.end = at;
    else runs.push({ begin: at, end: at });
  }
  return runs;
}

/**
 * Starts a Prometheus with the jobs of `init`, and waits until it has scraped each of their
 * targets.
 */
async function startPrometheus(day: Day): Promise<Prometheus> {
  // Without init's remote write, since the witness `aggregation` judges every sample that arrives.
  const { scrape_configs } = prometheusSettingsOf(day);
  const prometheus = await Prometheus.start({
    global: { scrape_interval: "15s", evaluation_interval: "15s" },
    rule_files: [join(import.meta.dirname, "../../../../deploy/alerts.yaml")],
    scrape_configs,
  });
  const targets = scrape_configs
    .flatMap((job) => job.static_configs ?? [])
    .flatMap((it) => it.targets);
  await day.until("Prometheus to scrape all targets of init", async () => {
    const up = await seriesOf(prometheus, "up == 1");
    if (up.length !== targets.length) throw new Error(`only these are up: ${up.join("; ")}`);
  });
  return prometheus;
}

/** The labels of the series that a query has now. */
async function seriesOf(prometheus: Prometheus, query: string): Promise<string[]> {
  const nowMillis = Date.now();
  const steps = { firstMillis: nowMillis, lastMillis: nowMillis, stepMillis: 1_000 };
  return [...(await prometheus.evaluate(query, steps)).keys()];
}

async function followAlerts(day: Day, source: string, prometheus: Prometheus): Promise<never> {
  for (; ; await pause(lookMillis / 2)) {
    const findings = await seriesOf(prometheus, 'ALERTS{alertstate="firing"}');
    day.journal.add({ at: now(), host: operator, source, kind: "fires", findings });
  }
}
