/**
 * An agent without listeners and probes: all of its code that talks to the store, with connections
 * of its own.
 *
 * Members send it the services that it asks for, but it only counts their rows. Parsing and keeping
 * those would take most of the machine. Its data directory is in memory.
 */
import { decodeFollowResponse, encodeFollowResponse, services } from "@quorate/api";
import { connectToStore, createHttp2Channel, StoreGuard } from "@quorate/client";
import { ConsulApi } from "@quorate/consul-api";
import { SeededRandom, SimFileSystem } from "../../support/sim/index.ts";
import {
  Catalog,
  catalogParts,
  followHistory,
  HistoryRecorder,
  LocalNode,
  openNodeDirectory,
} from "@quorate/registry";
import type { AgentOptions } from "../../../packages/agent/src/options.ts";
import { Reporter } from "../../../packages/agent/src/reporter.ts";
import { SelfExamination } from "../../../packages/agent/src/self-examination.ts";
import { untilExactly } from "../../support/deadline.ts";
import { addressOf, askedBy, instanceOf, instancesPerHost, nameOf } from "./layout.ts";

type Channel = ReturnType<typeof createHttp2Channel>;
type Connection = Parameters<typeof connectToStore>[0];

const by = "bench";
const waitMillis = 120_000;

export class StandIn {
  /** How many changes of services it has been sent, and when the last one came. */
  readonly heard = { changes: 0, atMillis: 0 };
  /** The instances that the catalog has shown as critical, although they were passing. */
  readonly wronged = new Set<string>();
  /** How many calls and messages it has sent. */
  sent = 0;
  readonly #host: number;
  readonly #hosts: number;
  readonly #connection: Connection;
  readonly #random: SeededRandom;
  readonly #files: SimFileSystem;
  /** The checks that pass. */
  readonly #passing = new Set<string>();
  #running: { readonly node: LocalNode; end(isOrderly: boolean): Promise<void> } | undefined;

  constructor(host: number, hosts: number, connection: Connection) {
    this.#host = host;
    this.#hosts = hosts;
    this.#connection = connection;
    this.#random = new SeededRandom(BigInt(host));
    this.#files = new SimFileSystem({ random: this.#random });
  }

  /**
   * Whether the store has confirmed its catalog since a time on the wall clock, and has all its
   * instances.
   */
  isCurrent(sinceMillis: number): boolean {
    const { catalog, name, unsyncedCount } = this.#node;
    const instances = [...catalog.instancesOf(name).values()];
    const isPassing = instances.every(({ status }) => status === "passing");
    return catalog.ageMillis < Date.now() - sinceMillis && unsyncedCount === 0 && isPassing;
  }

  /** Starts as `Agent` does, and asks for its services. */
  async start(): Promise<void> {
    const name = nameOf(this.#host);
    const address = addressOf(this.#host);
    const prefix = "/quorate/";
    const client = connectToStore(this.#connection, {
      runtime: {
        createChannel: (...given) => this.#withoutRows(this.#counted(createHttp2Channel(...given))),
      },
    });
    const findPlace = (): Promise<string> => Promise.resolve(name);
    const disk = { files: this.#files, random: this.#random, findPlace };
    const directory = await openNodeDirectory("/agent", disk);
    const guard = new StoreGuard(client);
    const catalog = new Catalog(client, { isPartial: true });
    const node = new LocalNode(catalog, { name, address, directory });
    const closed = new AbortController();
    const history = new HistoryRecorder(client, `${prefix}history/`);
    followHistory(catalog, history, { name, deputy: node.deputy, signal: closed.signal });
    const api = new ConsulApi(node, {});
    const healthy = {
      isStarting: () => false,
      areFilesApplied: () => true,
      metricsPortProblem: () => undefined,
    };
    const reporter = new Reporter(
      { ...this.#connection, node: name, advertiseAddress: address, prefix } as AgentOptions,
      client,
      new SelfExamination({ prefix, local: node, api, ...healthy }),
    );
    catalog.listen({
      onInstance: (_, next) => {
        const id = next?.status === "critical" ? next.definition.checks[0]?.id : undefined;
        if (id !== undefined && this.#passing.has(id)) this.wronged.add(id);
      },
    });
    const end = async (isOrderly: boolean): Promise<void> => {
      if (!isOrderly) client.close();
      closed.abort();
      api.close();
      await Promise.all([guard.close(), node.close(), history.close(), reporter.close()]);
      catalog.close();
      client.close();
    };
    this.#running = { node, end };
    guard.start();
    reporter.start();
    await catalog.follow();
    await node.start();
    await api.start();
    const parts = askedBy(this.#host, this.#hosts).map(catalogParts.service);
    for (const part of parts) catalog.keep(part);
    await untilExactly(waitMillis, `the services of ${name}`, () =>
      Promise.resolve(parts.every((part) => catalog.has(part)) || undefined),
    );
  }

  async register(): Promise<void> {
    const slots = Array.from({ length: instancesPerHost }, (_, slot) => slot);
    await Promise.all(slots.map((slot) => this.#add(slot, 1)));
  }

  /** Replaces an instance with one of the next release. */
  async deploy(slot: number): Promise<void> {
    await this.#add(slot, 2);
    await this.#node.deregister(instanceOf(this.#host, slot, { hosts: this.#hosts }).id);
  }

  /** Reports a probe of an instance. Resolves when the store has the result. */
  async report(slot: number, status: "passing" | "critical"): Promise<void> {
    const id = instanceOf(this.#host, slot, { hosts: this.#hosts }).checks[0]?.id ?? "";
    this.#passing.delete(id);
    await this.#node.report(id, { status, output: "HTTP GET: 200 OK", by });
    if (status === "passing") this.#passing.add(id);
  }

  /** Reports that all checks pass, as the probes of every ten seconds would. */
  probe(): void {
    for (const id of this.#running === undefined ? [] : this.#passing)
      if (this.#node.own.check(id) !== undefined)
        this.#node.report(id, { status: "passing", output: "", by })?.catch(() => undefined);
  }

  async stop({ isOrderly }: { readonly isOrderly: boolean }): Promise<void> {
    const running = this.#running;
    this.#running = undefined;
    await running?.end(isOrderly);
  }

  get #node(): LocalNode {
    if (this.#running === undefined) throw new Error(`${nameOf(this.#host)} does not run`);
    return this.#running.node;
  }

  async #add(slot: number, release: number): Promise<void> {
    const instance = instanceOf(this.#host, slot, { hosts: this.#hosts, release });
    const id = instance.checks[0]?.id ?? "";
    await this.#node.register(instance, { by, statuses: new Map([[id, "passing"]]) });
    this.#passing.add(id);
  }

  #counted(channel: Channel): Channel {
    const unary = channel.unary.bind(channel);
    const open = channel.bidiStream.bind(channel);
    channel.unary = (...given) => ((this.sent += 1), unary(...given));
    channel.bidiStream = (...given) => {
      const call = open(...given);
      const write = call.write.bind(call);
      call.write = (message) => ((this.sent += 1), write(message));
      return call;
    };
    return channel;
  }

  #withoutRows(channel: Channel): Channel {
    const open = channel.bidiStream.bind(channel);
    const strip = (bytes: Uint8Array): Uint8Array => {
      const response = decodeFollowResponse(bytes);
      if (!response.changes.some(({ name }) => name.startsWith("service:"))) return bytes;
      const changes = response.changes.map((change) => {
        if (!change.name.startsWith("service:")) return change;
        Object.assign(this.heard, { changes: this.heard.changes + 1, atMillis: Date.now() });
        return { ...change, puts: [], removals: [] };
      });
      return encodeFollowResponse({ ...response, changes });
    };
    channel.bidiStream = (path, settings, listener) =>
      path === services.catalog.follow.path
        ? open(path, settings, {
            ...listener,
            onMessage: (each) => listener.onMessage(strip(each)),
          })
        : open(path, settings, listener);
    return channel;
  }
}
