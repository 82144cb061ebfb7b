/** Hosts with agents and services, and the truth about which of those live. */
import { EtcdError } from "@quorate/client";
import { SimFileSystem } from "../../support/sim/index.ts";
import { Registry } from "@quorate/recipes";
import {
  Catalog,
  CatalogError,
  catalogParts,
  hostPortOf,
  LocalNode,
  openNodeDirectory,
} from "@quorate/registry";
import { checkOf, serviceOf } from "../../../packages/registry/test/definitions.ts";
import { CheckFailure } from "../checkers/check-failure.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import type { Stage } from "./stage.ts";

/** The TTL of checks and of nodes. */
export const ttlMillis = 8_000;
/** The time after which a critical instance or a dead node is removed. */
export const removalMillis = 10_000;
/** What every promise allows beside one TTL. */
const slackMillis = 5_000;
/** How long an agent that reconnects may still offer what has gone meanwhile. */
const lingerMillis = 10_000;
/** The interval between two heartbeats, and between two probes. */
const beatMillis = 2_000;
const kinds = ["ttl", "tcp", "none"] as const;

/** A process with a catalog and a local node. */
export interface Agent {
  readonly machine: ClientMachine;
  readonly node: LocalNode;
}

/** A process that has registered once, and never does so again. */
export interface Service {
  readonly host: string;
  readonly id: string;
  readonly port: number;
  /** The kind of the service's health check. Without one it is healthy as long as its host is. */
  readonly kind: (typeof kinds)[number];
  state: "living" | "dead" | "deregistered";
}

/** The hosts of one run. */
export class Fleet {
  readonly services: Service[] = [];
  /** The agents that run. */
  readonly agents: Set<Agent> = new Set();
  readonly #stage: Stage;
  /** The catalog of a host that has no services, and is never disturbed. */
  readonly #witness: Catalog;
  readonly #registry: Registry;
  readonly #cutOff = new Set<Agent>();
  /** The disks of the hosts whose agents have a data directory. */
  readonly #disks = new Map<string, SimFileSystem>();
  readonly #isPartial: boolean;
  #lastPort = 0;
  /** The promise that is broken if a living instance fails now. */
  #steadiness: string | undefined;

  /**
   * @param isPartial - Whether agents hold parts of the catalog, or mirror all of it as on etcd.
   */
  constructor(stage: Stage, isPartial: boolean) {
    const { client } = stage.client(...stage.world.present);
    this.#stage = stage;
    this.#isPartial = isPartial;
    this.#registry = new Registry(client);
    this.#witness = new Catalog(client);
    this.#witness.listen({
      onInstance: (previous, next) => {
        const service = this.services.find(({ id }) => id === previous?.definition.id);
        // A new instance is critical until its first result.
        const isOut =
          next === undefined || (next.status === "critical" && previous?.status !== "critical");
        if (this.#steadiness !== undefined && isOut && service?.state === "living")
          stage.world.fail(
            new CheckFailure(this.#steadiness, `${service.id} lives, but is taken out`),
          );
      },
    });
    void this.#witness.start();
  }

  /** Starts an agent, and a service with each kind of check. */
  async addHost(host: string, hasDisk: boolean): Promise<Agent> {
    const random = this.#stage.random.split(`disk ${host}`);
    if (hasDisk) this.#disks.set(host, new SimFileSystem({ random }));
    const agent = await this.startAgent(host);
    await this.addServices(agent);
    return agent;
  }

  /** Starts a process that knows nothing but the name of its node, and what is on its disk. */
  async startAgent(host: string): Promise<Agent> {
    const machine = this.#stage.client(...this.#stage.world.present);
    const catalog = new Catalog(machine.client, { isPartial: this.#isPartial });
    catalog.keep(catalogParts.service("web"));
    const files = this.#disks.get(host);
    const { random } = machine.client.runtime;
    const findPlace = (): Promise<string> => Promise.resolve(host);
    const node = new LocalNode(catalog, {
      ...{ name: host, address: host, ttlSeconds: ttlMillis / 1e3 },
      removeDeadAfterMillis: removalMillis,
      directory: files && (await openNodeDirectory("/agent", { files, random, findPlace })),
    });
    const started = catalog.start().then(() => node.start());
    // With a disk it serves its host at once.
    if (files === undefined) await started;
    else started.catch((error: unknown) => this.#stage.world.fail(error));
    const agent = { machine, node };
    const probe = (): void => {
      for (const { id, kind, state, ...service } of this.services)
        if (service.host === host && kind === "tcp") report(agent, id, state === "living");
      machine.timers.setTimer(beatMillis, probe);
    };
    probe();
    this.agents.add(agent);
    return agent;
  }

  /** Registers a service with each kind of check. */
  async addServices({ node }: Agent): Promise<readonly Service[]> {
    const added = kinds.map((kind): Service => {
      const port = ++this.#lastPort;
      return { host: node.name, id: `${node.name}-${kind}-${port}`, port, kind, state: "living" };
    });
    for (const service of added) {
      const { id, port, kind } = service;
      const check = checkOf(id, {
        deregisterAfterMillis: removalMillis,
        ...(kind === "tcp"
          ? { probe: { kind, address: id }, intervalMillis: beatMillis }
          : { intervalMillis: ttlMillis }),
      });
      const definition = serviceOf(id, { port, checks: kind === "none" ? [] : [check] });
      await this.#insist(() => node.register(definition, { by: "service" }));
      this.services.push(service);
      if (kind === "ttl") void this.#sendHeartbeats(service);
    }
    return added;
  }

  async deregister({ node }: Agent, services: readonly Service[]): Promise<void> {
    for (const service of services) {
      service.state = "deregistered";
      await this.#insist(() => node.deregister(service.id).catch(ignoreNotFound));
    }
  }

  /** Ends an agent, as SIGTERM does, or a power failure. */
  async stop(agent: Agent, how: "close" | "kill"): Promise<void> {
    this.agents.delete(agent);
    if (how === "close") await agent.node.close();
    agent.machine.kill();
    this.#disks.get(agent.node.name)?.crash();
  }

  /** The services that live on an agent's host. */
  livingOn({ node }: Agent): readonly Service[] {
    return this.services.filter(({ host, state }) => host === node.name && state === "living");
  }

  /** Ends an agent for good, with all services of its host. */
  async killHost(agent: Agent): Promise<void> {
    for (const service of this.livingOn(agent)) service.state = "dead";
    await this.stop(agent, "kill");
  }

  /** Cuts an agent off from the store; its services still reach it. @returns Ends that. */
  cutOff(agent: Agent): () => void {
    const { clients, present } = this.#stage.world;
    const only = { clientName: agent.machine.name };
    const ends = present.map(({ address }) => clients.cut(address, only));
    this.#cutOff.add(agent);
    return () => {
      for (const end of ends) end();
      this.#cutOff.delete(agent);
    };
  }

  /** Does something during which, and for a TTL after which, no living instance may fail. */
  async steadily(act: () => Promise<void>, promise = "H3"): Promise<void> {
    this.#steadiness = promise;
    await act();
    await this.#stage.wait(ttlMillis + 1_000);
    this.#steadiness = undefined;
    await this.expectTruth(promise, 0);
  }

  /** Waits until all connected agents, and `Registry`, offer the living services and no others. */
  async expectTruth(promise: string, withinMillis = ttlMillis + slackMillis): Promise<void> {
    const stage = this.#stage;
    const end = stage.nowMillis + withinMillis;
    for (let wrong = await this.#findWrong(); wrong !== ""; wrong = await this.#findWrong()) {
      stage.expect(stage.nowMillis < end, `${promise}: after ${withinMillis} ms, ${wrong}`);
      await stage.wait(200);
    }
    stage.world.coverage.checked(promise);
  }

  /**
   * Looks only when the promised time is over, since a catalog under repair may be right for a
   * moment.
   */
  async expectTruthAtLast(ofLiving: string, ofGone = ofLiving): Promise<void> {
    await this.#stage.wait(ttlMillis + slackMillis);
    const wrong = await this.#findWrong(this.services.filter(({ state }) => state === "living"));
    this.#stage.expect(wrong === "", `${ofLiving}: in the end, ${wrong}`);
    await this.expectTruth(ofGone, lingerMillis - ttlMillis);
  }

  /** Waits until instances are not even listed as critical. */
  async expectRemoved(services: readonly Service[]): Promise<void> {
    const isGone = (): boolean =>
      services.every(({ host, id }) => !this.#witness.instancesOf(host).has(id));
    await this.#stage.until("a removal", isGone, removalMillis + slackMillis, "H2");
  }

  /**
   * Waits until agents have removed their dead instances (H2), and a deputy the hosts without an
   * agent (H8).
   */
  async expectReaped(): Promise<void> {
    const { coverage } = this.#stage.world;
    const hasAgent = ({ host }: Service): boolean =>
      [...this.agents].some(({ node }) => node.name === host);
    const dead = this.services.filter((each) => each.state === "dead" && hasAgent(each));
    const orphans = this.services.filter((each) => !hasAgent(each));
    const isReaped = (): boolean => orphans.every(({ host }) => !this.#witness.node(host));
    await Promise.all([
      this.expectRemoved(dead),
      this.#stage.until("the reaping", isReaped, removalMillis + slackMillis, "H8"),
    ]);
    coverage.checked("H8", orphans.length);
  }

  async #findWrong(services = this.services): Promise<string> {
    const listed = await this.#stage.insist("a list", () => this.#registry.resolve("web"));
    const views = new Map([["Registry", listed.instances.map(({ address }) => address)]]);
    for (const agent of this.agents) {
      const { catalog } = agent.node;
      const available = catalog.ageMillis < Infinity ? catalog.service("web").available : [];
      if (!this.#cutOff.has(agent)) views.set(agent.machine.name, available.map(hostPortOf));
    }
    for (const [who, addresses] of views) {
      for (const { host, id, port, state } of services)
        if (addresses.includes(`${host}:${port}`) !== (state === "living"))
          return `${who} ${state === "living" ? "lacks" : "offers"} ${id}, which is ${state}`;
    }
    return "";
  }

  /** Each goes to any agent of the host, as behind a balancer. */
  async #sendHeartbeats(service: Service): Promise<void> {
    while (service.state === "living") {
      const agents = [...this.agents].filter(({ node }) => node.name === service.host);
      const connected = agents.filter((agent) => !this.#cutOff.has(agent));
      const choice = connected.length > 0 ? connected : agents;
      const agent = choice.length > 0 ? this.#stage.random.pick(choice) : undefined;
      agent?.machine.timers.run(() => report(agent, service.id, true));
      await this.#stage.wait(beatMillis);
    }
  }

  /** Repeats a change until it is acknowledged. */
  async #insist(change: () => Promise<void>): Promise<void> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await change();
      } catch (error) {
        if (attempt === 50 || !isRefusal(error)) throw error;
        await this.#stage.wait(200);
      }
    }
  }
}

function report({ node }: Agent, id: string, isHealthy: boolean): void {
  if (node.own.check(id) === undefined) return;
  const result = { status: isHealthy ? "passing" : "critical", output: "", by: "check" } as const;
  void node.report(id, result)?.catch((error: unknown) => {
    if (!isRefusal(error)) throw error;
  });
}

/** An earlier attempt may have removed it. */
function ignoreNotFound(error: unknown): void {
  if (!(error instanceof CatalogError && error.code === "not-found")) throw error;
}

function isRefusal(error: unknown): boolean {
  return error instanceof EtcdError || error instanceof CatalogError;
}
