/**
 * The series of a Kubernetes cluster with Istio. Those of the sidecars are made here, with Istio's
 * default labels and buckets. All others are copies of real `/metrics` pages, with the labels of
 * kube-prometheus.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { namesOf, type PlacedExpression, Readers } from "@quorate/rule-tools";
import { parseMetric } from "@quorate/rules";
import type { Labels } from "../support/traffic/write-request.ts";

/** A series of the fleet. */
export interface FleetSeries {
  readonly labels: Labels;
  /** The page that the series is from, or `istio`. */
  readonly source: string;
  /** The value in the page, from which later values are derived. */
  readonly value: number;
}

/** The series of a cluster, and the `# TYPE` lines of their pages. */
export interface Fleet {
  readonly series: readonly FleetSeries[];
  readonly types: readonly string[];
}

export interface FleetSize {
  readonly services: number;
  readonly podsPerService: number;
  readonly nodes: number;
}

const controlPlane = ["apiserver", "kube-controller-manager", "kube-scheduler", "etcd"];
const bounds = [
  0.5, 1, 5, 10, 25, 50, 100, 250, 500, 1e3, 2500, 5e3, 1e4, 3e4, 6e4, 3e5, 6e5, 18e5, 36e5,
];
const istioHistograms = [
  "istio_request_duration_milliseconds",
  "istio_request_bytes",
  "istio_response_bytes",
];

/**
 * @param folder - Has the pages of the control plane, `node-exporter.txt`, and `cadvisor.txt` and
 *   `kube-state-metrics.txt` of a cluster with one node and about 20 pods. Each node gets a copy of
 *   those.
 */
export function fleetOf(folder: string, size: FleetSize): Fleet {
  const types = new Set([
    "# TYPE istio_requests_total counter",
    "# TYPE up gauge",
    ...istioHistograms.map((name) => `# TYPE ${name} histogram`),
  ]);
  const read = (source: string): readonly FleetSeries[] =>
    readFileSync(join(folder, `${source}.txt`), "utf8")
      .split("\n")
      .flatMap((line) => {
        if (line.startsWith("# TYPE ")) types.add(line);
        if (line === "" || line.startsWith("#")) return [];
        const { name, labels } = parseMetric(line);
        const own = labels
          .filter((each) => each.value !== "")
          .map((each) => [each.name, each.value]);
        const value = Number(line.slice(line.lastIndexOf("}") + 1).split(" ")[1]) || 0;
        return { source, value, labels: { ...Object.fromEntries(own), __name__: name } };
      });
  const series = controlPlane.flatMap((job) =>
    scraped(read(job), { job, instance: "10.0.0.2:443" }),
  );
  const [exporter, cadvisor, state] = ["node-exporter", "cadvisor", "kube-state-metrics"].map(read);
  const states = new Map<string, FleetSeries>();
  for (let index = 0; index < size.nodes; index++) {
    const node = `node-${index}`;
    const kubelet = {
      job: "kubelet",
      metrics_path: "/metrics/cadvisor",
      instance: `${node}:10250`,
      node,
    };
    series.push(
      ...scraped(exporter ?? [], {
        job: "node-exporter",
        instance: node,
        pod: `node-exporter-${index}`,
      }),
      ...scraped(onNode(cadvisor ?? [], node), kubelet),
    );
    for (const each of onNode(state ?? [], node)) states.set(JSON.stringify(each.labels), each);
  }
  series.push(
    ...scraped([...states.values()], { job: "kube-state-metrics", instance: "10.0.0.3:8443" }),
  );
  for (let service = 0; service < size.services; service++)
    for (let pod = 0; pod < size.podsPerService; pod++)
      series.push(...sidecarOf(service, pod, size));
  return { series, types: [...types] };
}

/** Adds a target's labels to its series, and its `up`. */
function scraped(page: readonly FleetSeries[], target: Labels): FleetSeries[] {
  const up = { source: page[0]?.source ?? "", value: 1, labels: { __name__: "up" } };
  return [...page, up].map((each) => ({ ...each, labels: { ...target, ...each.labels } }));
}

/** Gives the pods and containers of a page names that only this node has. */
function onNode(page: readonly FleetSeries[], node: string): readonly FleetSeries[] {
  return page.map((each) => {
    const labels = { ...each.labels };
    if (labels["node"] !== undefined) labels["node"] = node;
    if (labels["pod"] !== undefined)
      for (const name of ["pod", "uid", "id", "name", "container_id"])
        if (labels[name] !== undefined) labels[name] += `-${node}`;
    return { ...each, labels };
  });
}

/** Each service calls the next two. All calls see the code 200, and every other kind also 503. */
function sidecarOf(service: number, pod: number, { services }: FleetSize): readonly FleetSeries[] {
  const series: FleetSeries[] = [];
  const add = (name: string, labels: Labels, value: number): void =>
    void series.push({ source: "istio", value, labels: { ...labels, __name__: name } });
  const calls = [1, 2].flatMap((step) => [
    { reporter: "source", from: service, to: (service + step) % services, step },
    { reporter: "destination", from: (service + services - step) % services, to: service, step },
  ]);
  for (const { reporter, from, to, step } of calls)
    for (const code of step === 1 ? ["200", "503"] : ["200"]) {
      const labels = {
        ...workloadOf("source", from),
        ...workloadOf("destination", to),
        destination_service: `service-${to}.shop.svc.cluster.local`,
        destination_service_name: `service-${to}`,
        destination_service_namespace: "shop",
        connection_security_policy: reporter === "source" ? "unknown" : "mutual_tls",
        reporter,
        request_protocol: "http",
        response_code: code,
        response_flags: "-",
      };
      const count = (code === "200" ? 10_000 : 100) * (1 + (pod % 3));
      add("istio_requests_total", labels, count);
      for (const name of istioHistograms) {
        const median = 20 + 7 * pod + 3 * to;
        for (const le of bounds)
          add(`${name}_bucket`, { ...labels, le: `${le}` }, (count * le) / (le + median));
        add(`${name}_bucket`, { ...labels, le: "+Inf" }, count);
        add(`${name}_count`, labels, count);
        add(`${name}_sum`, labels, count * median);
      }
    }
  return scraped(series, {
    job: "envoy-stats",
    instance: `10.1.${service}.${pod}:15090`,
    namespace: "shop",
    container: "istio-proxy",
    pod: `service-${service}-${pod}`,
  });
}

function workloadOf(side: string, service: number): Labels {
  const name = `service-${service}`;
  const own = {
    app: name,
    canonical_revision: "v1",
    canonical_service: name,
    cluster: "Kubernetes",
    principal: `spiffe://cluster.local/ns/shop/sa/${name}`,
    version: "v1",
    workload: name,
    workload_namespace: "shop",
  };
  return Object.fromEntries(
    Object.entries(own).map(([label, value]) => [`${side}_${label}`, value]),
  );
}

/**
 * Makes up series for each metric that some expressions name: those that each selector wants, in 12
 * pods.
 */
export function fleetReadBy(expressions: readonly PlacedExpression[]): Fleet {
  const wanted = new Map<string, { labels: Set<string>; selections: Map<string, Labels> }>();
  for (const { use } of new Readers(expressions).all) {
    const pairs = use.matchers.flatMap((each) => {
      const inner = each.operator === "=~" ? /^\.\*([\w-]+)\.\*$/.exec(each.value)?.[1] : undefined;
      const value = each.literals()?.values[0] ?? inner;
      return value === undefined ? [] : [[each.label, value]];
    });
    const {
      __name__: _name,
      pod: _pod,
      instance: _instance,
      le: _le,
      ...selection
    } = Object.fromEntries(pairs);
    for (const name of (namesOf(use) ?? []).filter((each) => /^[a-z]\w+$/i.test(each))) {
      const own = wanted.get(name) ?? { labels: new Set(), selections: new Map() };
      for (const label of use.labels.names)
        if (/^(?!__|le$)\w+$/.test(label)) own.labels.add(label);
      if (own.selections.size < 3) own.selections.set(JSON.stringify(selection), selection);
      wanted.set(name, own);
    }
  }
  const types = new Set<string>();
  const series = new Map<string, FleetSeries>();
  for (const [name, { labels, selections }] of wanted) {
    const stem = name.replace(/_(?:bucket|sum|count)$/, "");
    const isPart = stem !== name && !wanted.has(stem);
    types.add(
      isPart
        ? `# TYPE ${stem} histogram`
        : `# TYPE ${name} ${/_(?:total|bucket|sum|count)$/.test(name) ? "counter" : "gauge"}`,
    );
    const usual = Object.fromEntries([...labels, "job"].map((label) => [label, "x"]));
    for (const selection of selections.values())
      for (let pod = 0; pod < 12; pod++)
        for (const [value, le] of (name.endsWith("_bucket")
          ? ["1", "10", "+Inf"]
          : [""]
        ).entries()) {
          const all = {
            ...usual,
            ...selection,
            __name__: name,
            pod: `p${pod}`,
            instance: `i${pod}`,
            le,
          };
          const own = Object.fromEntries(
            Object.entries<string>(all).filter(([, each]) => each !== ""),
          );
          series.set(JSON.stringify(own), {
            labels: own,
            source: "made up",
            value: (name.length + pod) * (1 + value),
          });
        }
  }
  return { series: [...series.values()], types: [...types] };
}
