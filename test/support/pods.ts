/**
 * Runs pods as processes, with the commands, variables and secrets of their resources.
 *
 * Each start of a pod gets a new loopback address, which replaces 0.0.0.0 and which its names in
 * services resolve to. Ports become free ones, and volumes become directories.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { type IncomingMessage, request as requestHttp } from "node:http";
import { request as requestHttps } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text as readText } from "node:stream/consumers";
import { isDeepStrictEqual } from "node:util";
import { ChildProgram, type ProgramEnd } from "./child-program.ts";
import { until } from "./deadline.ts";
import { freePorts } from "./free-port.ts";
import type { Container, Probe, Resource, Volume } from "./manifests.ts";

type Texts = Record<string, string>;

interface Pod {
  readonly address: string;
  readonly container: Container;
  readonly program: ChildProgram;
  /** Writes the files of its secrets and config maps. */
  readonly fill: () => void;
  /** Starts another program in the pod. */
  readonly run: (command: readonly string[]) => ChildProgram;
}

/** A request from a pod that trusts the cluster's authority. */
interface Request {
  readonly method?: string;
  readonly headers?: Texts;
  readonly body?: string;
}

const namespace = "quorate";
const packages = join(import.meta.dirname, "../../packages");
const packageOfCommand: Texts = {
  quorate: "server",
  quoratectl: "ctl",
  "quorate-agent": "agent",
  "quorate-aggregator": "aggregator",
};
const waitMillis = 120_000;

/**
 * The pods of the namespace `quorate`. Each is named after its workload and a number, as
 * `quorate-0`.
 */
export class Pods implements AsyncDisposable {
  readonly #directory = mkdtempSync(join(tmpdir(), "quorate-pods-"));
  readonly #pods = new Map<string, Pod>();
  readonly #hosts: Texts = {};
  readonly #ports = new Map<string, number>();
  #resources: readonly Resource[] = [];
  #starts = 0;

  /**
   * The names of the pods that serve: all replicas of stateful sets, and each daemon set on one
   * node.
   */
  get names(): readonly string[] {
    return this.#resources.flatMap(({ kind, metadata, spec }) =>
      spec?.template === undefined || kind === "Job" || kind === "Deployment"
        ? []
        : Array.from({ length: spec.replicas ?? 1 }, (_, index) => `${metadata.name}-${index}`),
    );
  }

  /** Sets the resources from which pods are started. */
  async apply(resources: readonly Resource[]): Promise<void> {
    this.#resources = resources;
    for (const { spec } of resources)
      for (const { containerPort } of spec?.template?.spec.containers[0].ports ?? [])
        if (!this.#ports.has(String(containerPort)))
          this.#ports.set(String(containerPort), (await freePorts(1))[0] ?? 0);
  }

  /** Gives the pods that were started their present secrets, as the kubelet does after a while. */
  updateFiles(): void {
    for (const { fill } of this.#pods.values()) fill();
  }

  /** Leads the host and port of a URL to a port of 127.0.0.1. */
  redirect(url: string, port: number): void {
    this.#ports.set(new URL(url).port, port);
    this.#hosts[new URL(url).hostname] = "127.0.0.1";
  }

  /** The decoded value of a key of a secret. */
  secret(name: string, key: string): string {
    const value = this.#find("Secret", name).data?.[key] ?? assert.fail(`${name} has no ${key}`);
    return Buffer.from(value, "base64").toString();
  }

  /** The directory of a pod's volume claim. */
  claim(pod: string, name: string): string {
    return join(this.#directory, `${name}-${pod}`);
  }

  /** Starts a pod, with flags beside those of its container. */
  start(name: string, flags: readonly string[] = []): void {
    const workload = name.replace(/-\d+$/, "");
    const { spec } =
      this.#resources.find((each) => each.spec?.template && each.metadata.name === workload) ?? {};
    assert.ok(spec?.template !== undefined, `no workload ${workload}`);
    const { containers, volumes } = spec.template.spec;
    const [container] = containers;
    this.#starts += 1;
    const address = `127.0.1.${this.#starts}`;
    this.#publish(name, address, spec);
    const root = join(this.#directory, address);
    const mounts = container.volumeMounts.map(({ name: volume, mountPath }) => {
      const isKept = spec.volumeClaimTemplates?.some(({ metadata }) => metadata.name === volume);
      const path = isKept === true ? this.claim(name, volume) : join(root, mountPath);
      mkdirSync(path, { recursive: true });
      return { volume, isKept, mountPath, path };
    });
    const fill = (): void => {
      for (const { volume, path } of mounts.filter(({ isKept }) => isKept !== true))
        this.#fill(path, volumes.find((each) => each.name === volume) ?? assert.fail(volume));
    };
    fill();
    const variables = variablesOf(
      name,
      container,
      (map) =>
        this.#resources.find((each) => each.kind === "ConfigMap" && each.metadata.name === map)
          ?.data,
    );
    const actual = (text: string): string => {
      const expanded = text
        .replaceAll(/\$\((\w+)\)/g, (all, key: string) => variables[key] ?? assert.fail(all))
        .replace("0.0.0.0", address);
      return this.#withPorts(expanded).replace(/(?<=^|=|^unix:)\/.*/, (path) => {
        // The root file system is read-only, so a path is on a volume or leads to one.
        if (mounts.some(({ mountPath }) => mountPath.startsWith(`${path}/`))) return root + path;
        const mount = mounts.find(({ mountPath }) => path.startsWith(mountPath));
        assert.ok(mount !== undefined, `${path} is on no volume`);
        return path.replace(mount.mountPath, mount.path);
      });
    };
    const environment = Object.fromEntries(
      Object.entries(variables).map(([key, value]) => [key, actual(value)]),
    );
    const run = ([command = "", ...words]: readonly string[]): ChildProgram => {
      const folder = packageOfCommand[command] ?? assert.fail(`no command ${command}`);
      const main = join(packages, folder, `bin/${command}.js`);
      return this.#node([main, ...words.map(actual)], environment);
    };
    const isIdle = container.command[0] === "sleep";
    const program = isIdle
      ? this.#node(["--version"], {})
      : run([...container.command, ...(container.args ?? []), ...flags]);
    this.#pods.set(name, { address, container, program, fill, run });
  }

  /** Runs the pod of the job for users, and waits for its end. */
  async runJob(): Promise<ProgramEnd> {
    const job =
      this.#resources.find(
        ({ kind, metadata }) => kind === "Job" && metadata.name.includes("-users-"),
      ) ?? assert.fail("no job");
    this.start(`${job.metadata.name}-0`);
    return await this.ended(`${job.metadata.name}-0`);
  }

  /** Stops a pod as its deletion does. Its claims stay. */
  async delete(name: string): Promise<ProgramEnd> {
    this.#pod(name).program.signal("SIGTERM");
    return await this.ended(name);
  }

  async ended(name: string): Promise<ProgramEnd> {
    return await this.#pod(name).program.end();
  }

  /** The address and number of a pod's named port. */
  address(name: string, portName: string): string {
    const { address, container } = this.#pod(name);
    const port = container.ports?.find((each) => each.name === portName)?.containerPort;
    return this.#withPorts(`${address}:${port ?? assert.fail(`no port ${portName}`)}`);
  }

  /** Sends a request to a name of the cluster, and verifies the certificate for that name. */
  async request(url: string, request: Request = {}): Promise<{ status: number; text: string }> {
    const { hostname } = new URL(url);
    const address = this.#hosts[hostname] ?? assert.fail(`${hostname} does not resolve`);
    const tls = url.startsWith("https:") && {
      servername: hostname,
      ca: this.secret("quorate-aggregator", "ca.crt"),
    };
    return await send(this.#withPorts(url).replace(hostname, address), { ...request, ...tls });
  }

  /**
   * Waits until a probe succeeds. Like the kubelet, it neither verifies nor presents a certificate.
   */
  async passes(name: string, probe: Probe): Promise<void> {
    const { path, port, scheme } = this.#pod(name).container[probe]?.httpGet ?? assert.fail(probe);
    const url = `${scheme.toLowerCase()}://${this.address(name, port)}${path}`;
    await until(waitMillis, `the ${probe} of ${name}`, async () => {
      const response = await send(url, { rejectUnauthorized: false }).catch(() => undefined);
      return response?.status === 200 || undefined;
    });
  }

  /** Runs quoratectl in a pod, as `kubectl exec` does. */
  async quoratectl(name: string, line: string): Promise<ProgramEnd> {
    return await this.#pod(name)
      .run(["quoratectl", ...line.split(" "), "--command-timeout=1m"])
      .end();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { program } of this.#pods.values()) await program[Symbol.asyncDispose]();
    rmSync(this.#directory, { recursive: true });
  }

  #find(kind: string, name: string): Resource {
    const found = this.#resources.find((each) => each.kind === kind && each.metadata.name === name);
    return found ?? assert.fail(`no ${kind} ${name}`);
  }

  #fill(directory: string, { projected }: Volume): void {
    for (const { secret, configMap } of projected?.sources ?? []) {
      const { name, items } = secret ?? configMap ?? assert.fail("an unknown source");
      const { data = {} } = this.#find(secret ? "Secret" : "ConfigMap", name);
      for (const { key, path } of items ?? Object.keys(data).map((key) => ({ key, path: key }))) {
        const content = secret ? this.secret(name, key) : this.#withPorts(data[key] ?? "");
        writeFileSync(join(directory, path), content);
      }
    }
  }

  /**
   * Lets the services that select a pod resolve to it. A pod that is not ready has a name of its
   * own only in its workload's headless service, and only if that says so.
   */
  #publish(name: string, address: string, workload: NonNullable<Resource["spec"]>): void {
    for (const { kind, metadata, spec } of this.#resources) {
      const { labels } = workload.template?.metadata ?? {};
      if (kind !== "Service" || !isDeepStrictEqual(spec?.selector, labels)) continue;
      const isHeadless = spec?.clusterIP === "None";
      const isNaming = metadata.name === workload.serviceName && spec?.publishNotReadyAddresses;
      if (isHeadless && isNaming !== true) continue;
      const host = isHeadless ? `${name}.${metadata.name}` : metadata.name;
      for (const suffix of ["", `.${namespace}.svc`]) this.#hosts[host + suffix] = address;
    }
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

function variablesOf(
  name: string,
  { env }: Container,
  dataOf: (map: string) => Texts | undefined,
): Texts {
  const fields: Texts = {
    "metadata.name": name,
    "spec.nodeName": "node-1",
    "status.hostIP": "127.0.0.1",
  };
  return Object.fromEntries(
    env.flatMap(({ name: key, value, valueFrom: { fieldRef, configMapKeyRef: map } = {} }) => {
      const found = map ? dataOf(map.name)?.[map.key] : fields[fieldRef?.fieldPath ?? ""];
      if (found === undefined && map?.optional === true) return [];
      return [[key, value ?? found ?? assert.fail(key)]];
    }),
  );
}

async function send(
  url: string,
  { body, ...options }: Request & { readonly rejectUnauthorized?: boolean },
): Promise<{ status: number; text: string }> {
  const request = (url.startsWith("https:") ? requestHttps : requestHttp)(url, {
    ...options,
    agent: false,
    signal: AbortSignal.timeout(waitMillis),
  });
  const [response] = (await once(request.end(body), "response")) as [IncomingMessage];
  return { status: response.statusCode ?? 0, text: await readText(response) };
}
