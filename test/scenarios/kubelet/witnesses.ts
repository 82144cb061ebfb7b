/**
 * Clients that work all the time, through the cluster's DNS and services, and note each broken
 * promise.
 */
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { text } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import { type Client, connect, type TlsOptions } from "@quorate/client";
import { compressSync } from "snappy";
import {
  type Receiver,
  Sender,
  timeOf,
  windowMillis,
} from "../../integration/compatibility/scrapes.ts";
import { encodeSamples, type Sample } from "../../support/traffic/write-request.ts";

/** Repeats calls. One that throws was not served, which breaks a promise only if that goes on. */
abstract class Witness {
  /** The promises that it saw broken. */
  readonly broken = new Set<string>();
  readonly #activities = new Map<string, { calledAt: number; at: number; error: string }>();
  #longest = { millis: 0, what: "" };
  #isOver = false;

  /** Fails unless each activity has been served in a call that began after `millis`. */
  assertServedSince(millis: number): void {
    for (const [what, { calledAt, at, error }] of this.#activities)
      assert.ok(calledAt >= millis, `${what} was last served at ${timeOf(at)}: ${error}`);
  }

  /** The longest time without service since this was last asked. */
  takeLongestPause(): { readonly millis: number; readonly what: string } {
    const longest = this.#longest;
    this.#longest = { millis: 0, what: "" };
    return longest;
  }

  close(): void {
    this.#isOver = true;
  }

  protected repeat(what: string, everyMillis: number, attempt: () => Promise<void>): void {
    const state = { calledAt: 0, at: Date.now(), error: "" };
    this.#activities.set(what, state);
    const loop = async (): Promise<void> => {
      for (; !this.#isOver; await pause(everyMillis)) {
        const calledAt = Date.now();
        try {
          await attempt();
        } catch (error) {
          state.error = String(error instanceof AggregateError ? error.errors : error);
          continue;
        }
        const millis = Date.now() - state.at;
        if (millis > this.#longest.millis) this.#longest = { millis, what };
        Object.assign(state, { calledAt, at: Date.now() });
      }
    };
    void loop();
  }

  protected note(says: string): void {
    if (this.broken.size < 20) this.broken.add(`${timeOf(Date.now())} ${says}`);
  }
}

/** A write that the store has acknowledged. */
export interface Write {
  readonly at: number;
  readonly revision: number;
}

/** An application writes numbered keys and lists them. No acknowledged one is ever missing. */
export class Ledger extends Witness {
  readonly #client: Client;
  readonly #writes = new Map<string, Write>();

  constructor(endpoints: string, tls: TlsOptions) {
    super();
    this.#client = connect({ endpoints, tls, defaultDeadlineMillis: 3_000 });
    let number = 0;
    this.repeat("writing a key", 200, async () => {
      const key = `shop/${++number}`;
      const { revision } = await this.#client.put(key, key);
      this.#writes.set(key, { at: Date.now(), revision });
    });
    this.repeat("listing the keys", 2_000, async () => {
      const expected = [...this.#writes.keys()];
      const { kvs } = await this.#client.range({ prefix: "shop/" });
      const found = new Set(kvs.map((pair) => pair.text()));
      const lost = expected.filter((key) => !found.has(key) && this.#writes.delete(key));
      if (lost.length > 0)
        this.note(`${lost.length} acknowledged writes are lost, from ${lost[0]}`);
    });
  }

  /** Gives up the writes that `recover` has said to be lost, and returns their number. */
  excuse(isLost: (write: Write) => boolean): number {
    return [...this.#writes].filter(([key, write]) => isLost(write) && this.#writes.delete(key))
      .length;
  }

  override close(): void {
    super.close();
    this.#client.close();
  }
}

/**
 * Root asks each member. Those that serve are one cluster, which has users, until that is
 * recovered.
 */
export class Identity extends Witness {
  readonly #clients: readonly Client[];
  /** The ids of the cluster and its recoveries, each with the time at which it was first seen. */
  readonly #clusters: { readonly id: bigint; readonly at: number }[] = [];
  #recoveryCount = 0;

  constructor(urls: readonly string[], tls: TlsOptions) {
    super();
    this.#clients = urls.map((endpoints) =>
      connect({ endpoints, tls, defaultDeadlineMillis: 1_000 }),
    );
    this.repeat("asking the members", 1_000, async () => {
      const asked = this.#clients.map((client, at) => this.#ask(client, urls[at] ?? ""));
      await Promise.allSettled(asked);
      await Promise.any(asked);
    });
  }

  /** Admits one more cluster id, after which the former ones must not serve. */
  expectRecovery(): void {
    this.#recoveryCount++;
  }

  override close(): void {
    super.close();
    for (const client of this.#clients) client.close();
  }

  async #ask(client: Client, url: string): Promise<void> {
    const calledAt = Date.now();
    const id = (await client.range("none")).header.clusterId;
    const index = this.#clusters.findIndex((each) => each.id === id);
    if (index < 0 && this.#clusters.push({ id, at: Date.now() }) > this.#recoveryCount + 1)
      this.note(`${url} serves a second cluster, ${id.toString(16)}`);
    if (index >= 0 && calledAt > (this.#clusters[index + 1]?.at ?? Infinity))
      this.note(`${url} still serves the former cluster ${id.toString(16)}`);
    if (!(await client.auth.authStatus({})).enabled) this.note(`${url} serves without users`);
  }
}

/** The time within which all agents know of a change, by the manual. */
const spreadMillis = 10_000;
const addressOf = (number: number): string => `10.200.${number >> 8}.${number & 255}`;

/** Where an agent serves, and with which credentials. */
export interface AgentAccess {
  readonly url: string;
  readonly dnsAddress: string;
  readonly ca: string;
  readonly token: string;
}

/** Registers the one instance of a service. It has no check, so nobody calls the address. */
export function register(agent: AgentAccess, Name: string, Address: string): Promise<string> {
  return callAgent(agent, "agent/service/register", { Name, Address, Port: 80 });
}

/** Makes a request of Consul's API that must succeed. With a body, it is a PUT. */
export async function callAgent(agent: AgentAccess, path: string, body?: object): Promise<string> {
  const { status, text } = await call(`${agent.url}/v1/${path}`, agent.ca, 3_000, {
    method: body === undefined ? "GET" : "PUT",
    headers: { "x-consul-token": agent.token },
    body: JSON.stringify(body),
  });
  assert.ok(status === 200, `${path} got ${status} ${text}`);
  return text;
}

/**
 * The service `db` is registered once, and `web` moves to another address each second. DNS and HTTP
 * give each one's address: never none, nor one that it left more than {@link spreadMillis} ago.
 */
export class Discovery extends Witness {
  /** Whether the node may count as dead, so that its instances are left out. */
  isAgentAway = false;
  readonly #moves = [{ number: 1, at: 0 }];
  #lastNumber = 1;
  #hasQuorum = true;

  static async start(agent: AgentAccess): Promise<Discovery> {
    await register(agent, "db", addressOf(0));
    await register(agent, "web", addressOf(1));
    return new Discovery(agent);
  }

  private constructor(agent: AgentAccess) {
    super();
    this.repeat("registering", 1_000, async () => {
      const number = ++this.#lastNumber;
      await register(agent, "web", addressOf(number));
      this.#moves.push({ number, at: this.#hasQuorum ? Date.now() : Infinity });
    });
    this.#resolve("DNS", (name) => {
      // Each query has a new port, as from the C library.
      const resolver = new Resolver({ timeout: 1_000, tries: 1 });
      resolver.setServers([agent.dnsAddress]);
      return resolver.resolve4(`${name}.service.consul`).catch((error: NodeJS.ErrnoException) => {
        if (error.code === "ENOTFOUND" || error.code === "ENODATA") return [];
        throw error;
      });
    });
    this.#resolve("HTTP", async (name) => {
      const body = await callAgent(agent, `health/service/${name}?passing`);
      return (JSON.parse(body) as { Service: { Address: string } }[]).map(
        ({ Service }) => Service.Address,
      );
    });
  }

  /**
   * Runs an outage of the store. Its recovery may give up the last registrations, and the agent
   * refuses new ones meanwhile. So their time to spread begins when the outage ends.
   */
  async withoutQuorum(outage: () => Promise<void>): Promise<void> {
    this.#hasQuorum = false;
    try {
      await outage();
    } finally {
      this.#hasQuorum = true;
      for (const move of this.#moves) move.at = Math.min(move.at, Date.now());
    }
  }

  #resolve(way: string, find: (name: string) => Promise<readonly string[]>): void {
    this.repeat(`resolving by ${way}`, 500, async () => {
      const settledAt = Date.now() - spreadMillis;
      const first = this.#moves.findLast(({ at }) => at < settledAt)?.number ?? 1;
      for (const name of ["db", "web"]) {
        const found = (await find(name)).join();
        assert.ok(found !== "" || !this.isAgentAway, `${name} has no instance`);
        const [least, most] = name === "db" ? [0, 0] : [first, this.#lastNumber];
        const right = Array.from({ length: most - least + 1 }, (_, at) => addressOf(least + at));
        if (!right.includes(found))
          this.note(`${way} gives "${found}" for ${name}, expected ${right[0]} to ${right.at(-1)}`);
      }
    });
  }
}

/** Where routers serve, and with which credentials. */
export interface RouterAccess {
  readonly url: string;
  readonly ca: string;
  readonly token: string;
}

/** Sends one request of remote write. The status is 0 if there was no response. */
export function send({ url, ca, token }: RouterAccess, samples: readonly Sample[]) {
  const headers = {
    authorization: `Bearer ${token}`,
    "content-encoding": "snappy",
    "content-type": "application/x-protobuf",
  };
  const body = compressSync(Buffer.from(encodeSamples(samples)));
  return call(`${url}/api/v1/write`, ca, 10_000, { method: "POST", headers, body }).catch(
    (error: unknown) => ({ status: 0, text: String(error) }),
  );
}

/**
 * A sender writes to the routers. The receiver gets each sample that passes through, and each
 * result exactly.
 */
export class Metrics {
  readonly #receiver: Receiver;
  readonly #sender: Sender;
  readonly #firstMillis = windowEndAfter(Date.now());
  #beginMillis = this.#firstMillis + windowMillis;

  constructor(routers: RouterAccess, receiver: Receiver) {
    this.#receiver = receiver;
    this.#sender = new Sender([routers.url], this.#firstMillis, (_, all) => send(routers, all));
  }

  /**
   * Fails unless all samples up to `sentMillis` are confirmed, and all results up to `millis` have
   * arrived.
   */
  assertServed(sentMillis: number, millis: number): void {
    assert.ok(this.#sender.hasSent(sentMillis), this.#sender.problems(sentMillis).join("\n"));
    assert.ok(this.#receiver.hasReached(this.#endOf(millis)), "results are missing");
  }

  /** Says what is wrong up to `millis`, since this was last asked. */
  judge(millis: number, mayRestart: boolean): readonly string[] {
    const beginMillis = this.#beginMillis;
    const endMillis = this.#endOf(millis);
    const span = { firstMillis: this.#firstMillis, beginMillis, endMillis, mayRestart };
    const problems = [...this.#sender.problems(endMillis), ...this.#receiver.problems(span)];
    if (!mayRestart) return problems;
    // From here on, totals may not restart.
    this.#beginMillis = endMillis - windowMillis;
    for (const [name, samples] of this.#receiver.series) {
      if (name.startsWith("hits_total"))
        samples.splice(
          0,
          samples.findIndex(([at]) => at >= endMillis),
        );
    }
    return problems;
  }

  close(): Promise<void> {
    return this.#sender[Symbol.asyncDispose]();
  }

  #endOf(millis: number): number {
    return Math.max(windowEndAfter(millis), this.#beginMillis + 2 * windowMillis);
  }
}

function windowEndAfter(millis: number): number {
  return Math.ceil(millis / windowMillis) * windowMillis;
}

interface Message {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | Uint8Array | undefined;
}

async function call(url: string, ca: string, timeoutMillis: number, { body, ...rest }: Message) {
  const outgoing = request(url, { ...rest, ca, signal: AbortSignal.timeout(timeoutMillis) });
  outgoing.on("error", () => undefined).end(body);
  const [response] = (await once(outgoing, "response")) as [IncomingMessage];
  return { status: response.statusCode ?? 0, text: await text(response) };
}
