/**
 * A stand-in for the API of a Prometheus with more series than a real one could hold here. It
 * computes each response, and knows only the queries that list series.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { Readable } from "node:stream";
import type { Labels } from "../../support/traffic/write-request.ts";

/** A counter that the first `podCount` pods have, each with `seriesOfPod` series. */
interface Counter {
  readonly podCount: number;
  readonly seriesOfPod: number;
}

/** A stand-in that is listening. */
export interface LargePrometheus extends Disposable {
  readonly url: string;
  readonly seriesCount: number;
  /** The names of the metrics, the largest first. */
  readonly names: readonly string[];
}

const metricCount = 3_000;
/** The sum of 1 / rank over all metrics. A metric's size is inverse to its rank. */
const sumOfShares = 8.58;
const codes = ["200", "204", "404", "500"];

/** Serves about `count` series of the targets. The largest metric has a ninth of them. */
export async function startLargePrometheus(
  count: number,
  targets: readonly Labels[],
): Promise<LargePrometheus> {
  const counters = new Map<string, Counter>();
  for (let rank = 1; rank <= metricCount; rank++) {
    const size = count / sumOfShares / rank;
    const seriesOfPod = Math.max(codes.length, Math.ceil(size / targets.length));
    counters.set(`work_${rank}_total`, { seriesOfPod, podCount: Math.ceil(size / seriesOfPod) });
  }
  const names = [...counters.keys()];
  const sizes = [...counters].map(([name, { podCount, seriesOfPod }]) => ({
    name,
    value: podCount * seriesOfPod,
  }));
  const fixed: Readonly<Record<string, unknown>> = {
    metadata: Object.fromEntries(names.map((name) => [name, [{ type: "counter" }]])),
    "label/__name__/values": names,
    labels: Object.keys(targets[0] ?? {}),
    "status/tsdb": { seriesCountByMetricName: sizes.slice(0, 10) },
    rules: { groups: [] },
  };
  const targetsOf = (name: string): readonly Labels[] =>
    targets.slice(0, counters.get(name)?.podCount ?? 0);

  function* listing(name: string, matcher: string): Generator<string> {
    const [, label, pattern = '""'] = /(\w+)=~?(".*")/.exec(matcher) ?? [];
    const values = new Set(String(JSON.parse(pattern)).replaceAll("\\", "").split("|"));
    const own = Array.from({ length: counters.get(name)?.seriesOfPod ?? 0 }, (_, index) => {
      const route = `/api/v1/resource-${Math.floor(index / codes.length)}/:id`;
      return `"route":"${route}","status":"${codes[index % codes.length]}"`;
    });
    let text = '{"status":"success","data":{"resultType":"vector","result":[';
    let comma = "";
    for (const target of targetsOf(name)) {
      if (label !== undefined && !values.has(target[label] ?? "")) continue;
      const shared = JSON.stringify({ __name__: name, ...target }).slice(0, -1);
      for (const each of own) {
        text += `${comma}{"metric":${shared},${each}},"value":[1800000000,"1"]}`;
        comma = ",";
      }
      if (text.length < 65_536) continue;
      yield text;
      text = "";
    }
    yield `${text}]}}`;
  }

  function dataOf(path: string, parameters: URLSearchParams): unknown {
    if (path in fixed) return fixed[path];
    if (parameters.get("query") === "vector(1)") return { result: [{ value: [1.8e9, "1"] }] };
    const [, label] = /^label\/(\w+)\/values$/.exec(path) ?? [];
    if (label === undefined) return { result: [] };
    const [, name = ""] = /"(\w+)"/.exec(parameters.get("match[]") ?? "") ?? [];
    return [...new Set(targetsOf(name).map((target) => target[label]))];
  }

  const server = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? "", "http://127.0.0.1");
    const query = searchParams.get("query") ?? "";
    const [, name, matcher = ""] = /^\{__name__="(\w+)"(.*)\}$/m.exec(query) ?? [];
    if (name !== undefined) Readable.from(listing(name, matcher)).pipe(response);
    else {
      const data = dataOf(pathname.replace("/api/v1/", ""), searchParams);
      response.end(JSON.stringify({ status: "success", data }));
    }
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    seriesCount: sizes.reduce((sum, { value }) => sum + value, 0),
    names,
    [Symbol.dispose]: () => void server.close().closeAllConnections(),
  };
}
