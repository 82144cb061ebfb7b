/** The Helm chart, and the plain manifests that are its output. */
import { createHash } from "node:crypto";
import { cpSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse, parseAllDocuments } from "yaml";

type Texts = Record<string, string>;

/** The probes of a container. */
export type Probe = "startupProbe" | "livenessProbe" | "readinessProbe";

/** The fields of a container that tests read. */
export interface Container extends Partial<
  Record<
    Probe,
    {
      httpGet: { path: string; port: string; scheme: string };
      periodSeconds?: number;
      failureThreshold?: number;
    }
  >
> {
  name: string;
  image: string;
  command: string[];
  args?: string[];
  env: {
    name: string;
    value?: string;
    valueFrom?: {
      fieldRef?: { fieldPath: string };
      configMapKeyRef?: { name: string; key: string; optional?: boolean };
    };
  }[];
  ports?: { name: string; containerPort: number }[];
  volumeMounts: { name: string; mountPath: string }[];
}

/** A secret or config map whose keys become the files of a volume. */
interface Projection {
  name: string;
  items?: { key: string; path: string }[];
}

/** The fields of a volume that tests read. */
export interface Volume {
  name: string;
  projected?: { sources: { secret?: Projection; configMap?: Projection }[] };
}

/** The fields of all kinds of resource that tests read. */
export interface Resource {
  kind: string;
  metadata: { name: string };
  data?: Texts;
  spec?: {
    replicas?: number;
    serviceName?: string;
    clusterIP?: string;
    publishNotReadyAddresses?: boolean;
    selector?: Texts;
    volumeClaimTemplates?: { metadata: { name: string } }[];
    template?: {
      metadata: { labels: Texts };
      spec: { containers: [Container]; volumes: Volume[] };
    };
  };
}

/** The folder of the chart. */
export const chartDirectory: string = join(import.meta.dirname, "../../deploy/helm");

/** The folder of the plain manifests. */
export const manifestsDirectory: string = join(import.meta.dirname, "../../deploy/kubernetes");

/** The files of the plain manifests that come from the chart's templates of the same name. */
export const renderedFiles: readonly string[] = [
  "policy.yaml",
  "members.yaml",
  "setup.yaml",
  "users.yaml",
  "agents.yaml",
  "aggregators.yaml",
];

/** The receiver that the plain manifests name. */
export const exampleReceiver = "http://storage.monitoring.svc:9090/api/v1/write";

/** Reads the resources that `kubectl apply -k deploy/kubernetes` applies. */
export function readManifests(): Resource[] {
  const read = (name: string): string => readFileSync(join(manifestsDirectory, name), "utf8");
  const { resources } = parse(read("kustomization.yaml")) as { resources: string[] };
  return resources.flatMap((name) =>
    parseAllDocuments(read(name)).map((document) => document.toJS() as Resource),
  );
}

/**
 * The first line of a rendered file. It has a hash of the chart, so that a stale file shows without
 * Helm.
 */
export function renderedHeading(): string {
  const hash = createHash("sha256");
  for (const name of readdirSync(chartDirectory, { recursive: true, encoding: "utf8" }).sort()) {
    const path = join(chartDirectory, name);
    if (statSync(path).isFile()) hash.update(readFileSync(path));
  }
  return `# The output of deploy/helm (${hash.digest("hex").slice(0, 12)}); test/README.md says how to renew it.\n`;
}

/**
 * Makes a folder a chart without templates, which has ours as its dependency `etcd`. Returns the
 * folder.
 */
export function writeParentChart(folder: string): string {
  cpSync(chartDirectory, join(folder, "charts/quorate"), { recursive: true });
  const dependency = { name: "quorate", alias: "etcd", version: "*", condition: "etcd.enabled" };
  const chart = { apiVersion: "v2", name: "shop", version: "1.0.0", dependencies: [dependency] };
  writeFileSync(join(folder, "Chart.yaml"), JSON.stringify(chart));
  return folder;
}
