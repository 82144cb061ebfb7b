/**
 * The series of a Kubernetes cluster with Istio. Those of the sidecars are made here, with Istio's default
 * labels and buckets. All others are copies of real `/metrics` pages, with the labels of kube-prometheus.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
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
 *   `kube-state-metrics.txt` of a cluster with one node and about 20 pods. Each node gets a copy of those.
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
