/**
 * Runs the pods of deploy/kubernetes as processes, with the commands and variables of the manifests.
 *
 * Each start of a pod gets a new loopback address, which replaces 0.0.0.0 and which its names in
 * headless services resolve to. Ports become free ones, and volumes become directories.
 */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parse, parseAllDocuments } from "yaml";
import { ChildProgram, type ProgramEnd } from "./child-program.ts";
import { until } from "./deadline.ts";
import { freePorts } from "./free-port.ts";

type Texts = Record<string, string>;
type Probe = "startupProbe" | "livenessProbe" | "readinessProbe";

interface Container extends Record<Probe, { httpGet: { path: string; port: string } }> {
  command: string[];
  args: string[];
  env: { name: string; valueFrom: { fieldRef: { fieldPath: string } } }[];
  envFrom?: { configMapRef: { name: string } }[];
  ports: { name: string; containerPort: number }[];
  volumeMounts: { name: string; mountPath: string }[];
}

/** The fields of all kinds that are read here. */
interface Resource {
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
    template?: { metadata: { labels: Texts }; spec: { containers: [Container] } };
  };
}

interface Pod {
  readonly address: string;
  readonly container: Container;
  readonly program: ChildProgram;
}

const root = fileURLToPath(new URL("../../", import.meta.url));
const read = (name: string): string => readFileSync(join(root, "deploy/kubernetes", name), "utf8");
const waitMillis = 120_000;

/** The running pods. Each is named after its workload and a number, as `quorate-0`. */
export class Pods implements AsyncDisposable {
  readonly #directory = mkdtempSync(join(tmpdir(), "quorate-pods-"));
  readonly #kustomization = parse(read("kustomization.yaml")) as {
    namespace: string;
    resources: string[];
  };
  readonly #resources = this.#kustomization.resources.flatMap((name) =>
    parseAllDocuments(read(name)).map((document) => document.toJS() as Resource),
  );
  readonly #pods = new Map<string, Pod>();
  readonly #hosts: Texts = {};
  readonly #ports = new Map<string, number>();
  #starts = 0;

  static async create(): Promise<Pods> {
    const pods = new Pods();
    for (const { spec } of pods.#resources)
      for (const { containerPort } of spec?.template?.spec.containers[0].ports ?? [])
        pods.#ports.set(String(containerPort), (await freePorts(1))[0] ?? 0);
    return pods;
  }

  /** The names of the pods of all replicas, and of each daemon set on one node. */
  get names(): readonly string[] {
    return this.#resources.flatMap(({ metadata, spec }) =>
      spec?.template === undefined
        ? []
        : Array.from({ length: spec.replicas ?? 1 }, (_, index) => `${metadata.name}-${index}`),
    );
  }

  /** The data of a config map, to be changed in place. */
  configMap(name: string): Texts {
    const found = this.#resources.find((each) => each.data && each.metadata.name === name);
    return found?.data ?? assert.fail(`no config map ${name}`);
  }

  /** The directory of a pod's volume claim. */
  claim(pod: string, name: string): string {
    return join(this.#directory, `${name}-${pod}`);
  }

  start(name: string): void {
    const workload = name.replace(/-\d+$/, "");
    const { spec } =
      this.#resources.find((each) => each.spec?.template && each.metadata.name === workload) ?? {};
    assert.ok(spec?.template !== undefined, `no workload ${workload}`);
    const [container] = spec.template.spec.containers;
    this.#starts += 1;
    const address = `127.0.1.${this.#starts}`;
    this.#publish(name, address, spec);
    const mounts = container.volumeMounts.map(({ name: volume, mountPath }) => {
      const isKept = spec.volumeClaimTemplates?.some(({ metadata }) => metadata.name === volume);
      const path = this.claim(isKept === true ? name : address, volume);
      mkdirSync(path, { recursive: true });
      return { mountPath, path };
    });
    const variables = this.#variablesOf(name, container);
    const actual = (text: string): string => {
      const expanded = text
        .replaceAll(/\$\((\w+)\)/g, (all, key: string) => variables[key] ?? assert.fail(all))
        .replace("0.0.0.0", address);
      return this.#withPorts(expanded).replace(/(?<=^|=)\/.*/, (path) => {
        if (path.startsWith("/opt/quorate/")) return path.replace("/opt/quorate/", root);
        const mount = mounts.find(({ mountPath }) => path.startsWith(mountPath));
        assert.ok(mount !== undefined, `${path} is on no volume`);
        return path.replace(mount.mountPath, mount.path);
      });
    };
    const [node, ...words] = [...container.command, ...container.args].map(actual);
    assert.equal(node, "node");
    const environment = Object.fromEntries(
      Object.entries(variables).map(([key, value]) => [key, actual(value)]),
    );
    this.#pods.set(name, { address, container, program: this.#node(words, environment) });
  }

  /** Stops a pod as its deletion does. Its claims stay. */
  async delete(name: string): Promise<ProgramEnd> {
    this.#pod(name).program.signal("SIGTERM");
    return await this.ended(name);
  }

  async ended(name: string): Promise<ProgramEnd> {
    return await this.#pod(name).program.end();
  }

  /** The URL of a pod's named port. */
  url(name: string, portName: string): string {
    const { address, container } = this.#pod(name);
    const port = container.ports.find((each) => each.name === portName)?.containerPort;
    return this.#withPorts(`http://${address}:${port ?? assert.fail(`no port ${portName}`)}`);
  }

  /** Waits until a probe succeeds. */
  async passes(name: string, probe: Probe): Promise<void> {
    const { path, port } = this.#pod(name).container[probe].httpGet;
    const url = this.url(name, port) + path;
    await until(waitMillis, `the ${probe} of ${name}`, async () => {
      const response = await fetch(url).catch(() => undefined);
      await response?.text();
      return response?.ok === true || undefined;
    });
  }

  /** Runs quoratectl inside the cluster, with the endpoint of one member. */
  async quoratectl(member: string, line: string): Promise<ProgramEnd> {
    const main = join(root, "packages/ctl/bin/quoratectl.js");
    return await this.#node([main, ...this.#withPorts(line).split(" ")], {
      QUORATECTL_ENDPOINTS: this.url(member, "client"),
      QUORATECTL_COMMAND_TIMEOUT: "1m",
    }).end();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { program } of this.#pods.values()) await program[Symbol.asyncDispose]();
    rmSync(this.#directory, { recursive: true });
  }

  #variablesOf(name: string, { env, envFrom = [] }: Container): Texts {
    const fields: Texts = {
      "metadata.name": name,
      "metadata.namespace": this.#kustomization.namespace,
      "spec.nodeName": "node-1",
      "status.hostIP": "127.0.0.1",
    };
    return Object.fromEntries([
      ...envFrom.flatMap(({ configMapRef }) => Object.entries(this.configMap(configMapRef.name))),
      ...env.map(({ name: key, valueFrom: { fieldRef } }): [string, string] => [
        key,
        fields[fieldRef.fieldPath] ?? assert.fail(fieldRef.fieldPath),
      ]),
    ]);
  }

  /** A pod that is not ready has a name only in a headless service that selects it and says so. */
  #publish(name: string, address: string, workload: NonNullable<Resource["spec"]>): void {
    const { serviceName, template } = workload;
    const { spec } =
      this.#resources.find(
        ({ kind, metadata }) => kind === "Service" && metadata.name === serviceName,
      ) ?? {};
    if (spec?.clusterIP !== "None" || spec.publishNotReadyAddresses !== true) return;
    assert.deepEqual(spec.selector, template?.metadata.labels);
    for (const suffix of ["", `.${this.#kustomization.namespace}.svc`])
      this.#hosts[`${name}.${serviceName}${suffix}`] = address;
    const path = join(this.#directory, "hosts");
    writeFileSync(`${path}.new`, JSON.stringify(this.#hosts));
    renameSync(`${path}.new`, path);
  }

  #node(words: readonly string[], variables: Texts): ChildProgram {
    const resolver = `--import=${new URL("cluster-dns.mjs", import.meta.url).href}`;
    const environment = { ...variables, CLUSTER_HOSTS: join(this.#directory, "hosts") };
    const options = { environment, timeoutMillis: waitMillis };
    return new ChildProgram(process.execPath, [resolver, ...words], options);
  }

  #withPorts(text: string): string {
    return text.replaceAll(/(?<=:)\d+/g, (port) => String(this.#ports.get(port) ?? port));
  }

  #pod(name: string): Pod {
    return this.#pods.get(name) ?? assert.fail(`${name} was not started`);
  }
}
