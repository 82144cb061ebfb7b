/** The pages that the targets of the mix show. They are the same in every run. */
import { createHash } from "node:crypto";
import type { Labels } from "./write-request.ts";

export interface PageSeries {
  readonly labels: Labels;
  readonly start: number;
  /** What each scrape adds. */
  readonly step: number;
  readonly hasExemplar?: boolean;
}

export type Page = readonly PageSeries[];

const bounds = "0.005 0.01 0.025 0.05 0.1 0.25 0.5 1 2.5 5 10 +Inf".split(" ");
const subjects = "memory network filesystem tsdb_head remote_storage server disk_wal".split(" ");
const events = "received evicted pending compacted failed allocated truncated active".split(" ");
const units = "bytes_total bytes requests_total timestamp_seconds entries".split(" ");
const labelNames = "device handler mode grpc_method type".split(" ");

/** Makes up to 64 hexadecimal digits that look random. */
export function digitsOf(seed: string | number, length: number): string {
  return createHash("sha256").update(String(seed)).digest("hex").slice(0, length);
}

export function times<Item>(count: number, make: (index: number) => Item): Item[] {
  return Array.from({ length: count }, (_, index) => make(index));
}

/** The start of the names of an application's histograms. */
export function prefixOf(application: number): string {
  return `app_${digitsOf(application, 6)}`;
}

export function histogramsOf(application: number): readonly string[] {
  return ["http", "database", "consumer"].map(
    (what) => `${prefixOf(application)}_${what}_duration_seconds`,
  );
}

/**
 * The metrics of a runtime, and three histograms of four routes: 168 series that begin with `app_`.
 */
export function applicationPage(application: number): Page {
  const own = histogramsOf(application).flatMap((name) =>
    times(4, (at) => {
      const labels = { code: at === 3 ? "503" : "200", route: `/api/v2/${digitsOf(name + at, 8)}` };
      return histogram(name, labels, 2 * at).map((series, place) => {
        return { ...series, hasExemplar: at === 0 && place === 5 };
      });
    }).flat(),
  );
  return [...own, ...times(40, (at) => plain(nameOf("go", at), {}, at))];
}

/** 160 metrics with about 700 series. As on real pages, most names have a single series. */
export function exporterPage(exporter: string): Page {
  return times(160, (at) => {
    const name = nameOf(exporter, at);
    const label = pick(labelNames, at);
    if (at % 16 === 5) return histogram(`${name}_latency`, {}, at % 5);
    if (at % 4 !== 0) return [plain(name, {}, at)];
    return times(at === 80 ? 240 : 2 + (at % 9), (each) => {
      const more = at % 16 === 0 ? { grpc_service: "storagepb.Maintenance", result: "Ok" } : {};
      return plain(name, { [label]: `${pick(events, each)}${each}`, ...more }, at + each);
    });
  }).flat();
}

/** cAdvisor's 25 metrics for each container of a node. The label `id` has 191 bytes. */
export function containerPage(node: number, containers: number): Page {
  const all = times(containers, (at) => {
    const name = digitsOf(`${node} ${at}`, 64);
    const pod = digitsOf(`pod ${node} ${at}`, 36);
    const slice = "/kubepods.slice/kubepods-burstable.slice/kubepods-burstable";
    return {
      ...{ container: "application", name, namespace: `team-${at % 20}` },
      id: `${slice}-pod${pod}.slice/cri-containerd-${name}.scope`,
      image: `images.example.org/platform/service-${at}:2.${node % 9}.1`,
      pod: `service-${at}-${digitsOf(at, 9)}-${digitsOf(pod, 5)}`,
    };
  });
  return times(25, (metric) =>
    all.map((labels, at) => plain(nameOf("container", metric), labels, metric + 12 * at)),
  ).flat();
}

function pick(words: readonly string[], index: number): string {
  return words[index % words.length] ?? "";
}

/** The lists' lengths have no common divisor, so that 280 names differ. */
function nameOf(prefix: string, index: number): string {
  return [prefix, ...[subjects, events, units].map((words) => pick(words, index))].join("_");
}

/** A third stay 0, a third stay the same, and a third grow. */
function plain(name: string, labels: Labels, index: number): PageSeries {
  const step = index % 3 === 2 ? 1 + (index % 2) * 0.137 + (index % 19) : 0;
  return { labels: { __name__: name, ...labels }, start: (index % 3) * 4_099 * index, step };
}

function histogram(name: string, labels: Labels, emptyBuckets: number): Page {
  const series = (suffix: string, step: number, more: Labels = {}): PageSeries => {
    return { labels: { __name__: name + suffix, ...labels, ...more }, start: 977 * step, step };
  };
  return [
    ...bounds.map((le, at) => series("_bucket", at < emptyBuckets ? 0 : at + 1, { le })),
    series("_sum", 3.141_7),
    series("_count", bounds.length),
  ];
}
