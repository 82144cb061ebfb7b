import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { Agent, request } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { cpuSeconds } from "../process-usage.ts";
import { median } from "../statistics.ts";
import { RawConnection } from "./raw-connection.ts";
import type { DiscoveryServer } from "./servers.ts";

const serviceSize = 50;
const callers = 16;

/** Services of 50 instances with a TTL check each. Costs are in microseconds of processor time. */
export class Workload implements Disposable {
  readonly #server: DiscoveryServer;
  readonly #connections = new Agent({ keepAlive: true, maxFreeSockets: 4_096 });
  #instances = 0;

  constructor(server: DiscoveryServer) {
    this.#server = server;
  }

  /** Registers instances until there are this many. */
  async register(total: number): Promise<number> {
    const first = this.#instances;
    this.#instances = total;
    return await this.#cost(total - first, Infinity, (at) => {
      const n = first + at;
      const body = {
        ID: `i-${n}`,
        Name: `s-${Math.floor(n / serviceSize)}`,
        Address: `127.1.${n >> 8}.${n & 255}`,
        Port: 8_000,
        Tags: ["v1", "http"],
        Meta: { zone: "a" },
        Check: { TTL: "10m", Status: "passing" },
      };
      return this.#call("PUT", "agent/service/register", JSON.stringify(body));
    });
  }

  heartbeat(): Promise<number> {
    return this.#warmCost((at) => this.#beat(at));
  }

  healthRead(): Promise<number> {
    return this.#warmCost((at) => this.#call("GET", `health/service/${this.#service(at)}?passing`));
  }

  dns(): Promise<number> {
    return this.#dns((at) => this.#service(at));
  }

  /** Measures DNS for a service of one instance, which is Consul's best case. */
  async dnsOfSingle(): Promise<number> {
    const body = { Name: "single", Address: "127.2.0.1", Port: 8_000 };
    await this.#call("PUT", "agent/service/register", JSON.stringify(body));
    return await this.#dns(() => "single");
  }

  /**
   * One instance changes its state while queries wait for its service. The cost includes their
   * requests.
   *
   * @param client - One process takes longer to read all responses with `node:http` than an agent
   *   takes to send them.
   */
  async change(
    queries: number,
    client: "node:http" | "raw" | "raw, gzip" = "node:http",
  ): Promise<{ readonly cost: number; readonly lastMillis: number }> {
    const raw = Array.from(
      { length: client === "node:http" ? 0 : queries },
      () => new RawConnection(this.#server.httpPort, client === "raw" ? "identity" : "gzip"),
    );
    const get = (at: number, path: string) =>
      raw[at]?.get(`/v1/${path}`) ?? this.#call("GET", path);
    const path = "health/service/s-0?passing";
    const rounds = [];
    for (const word of ["fail", "pass", "fail", "pass", "fail", "pass"]) {
      const { index } = await this.#call("GET", path);
      const before = await this.#micros();
      const waiting = Promise.all(
        Array.from({ length: queries }, (_, at) => get(at, `${path}&index=${index}`)),
      );
      await sleep(2_000);
      const begin = performance.now();
      await this.#call("PUT", `agent/check/${word}/service:i-0`);
      assert.ok((await waiting).every((each) => each.index > index));
      rounds.push({ lastMillis: performance.now() - begin, cost: (await this.#micros()) - before });
    }
    for (const connection of raw) connection.close();
    // The first round opens the connections.
    const [, ...warm] = rounds;
    return {
      cost: median(warm.map(({ cost }) => cost)),
      lastMillis: median(warm.map(({ lastMillis }) => lastMillis)),
    };
  }

  /**
   * Every instance sends one heartbeat in ten seconds.
   * @returns The share of a core that the API's process takes.
   */
  async steadyShare(): Promise<number> {
    const pids = this.#server.pids.slice(0, 1);
    const begin = performance.now();
    const before = await cpuSeconds(pids);
    await this.#cost(this.#instances, Infinity, async (at) => {
      await sleep(Math.max(0, begin + (10_000 * at) / this.#instances - performance.now()));
      await this.#beat(at);
    });
    return (1_000 * ((await cpuSeconds(pids)) - before)) / (performance.now() - begin);
  }

  [Symbol.dispose](): void {
    this.#connections.destroy();
  }

  async #dns(serviceOf: (at: number) => string): Promise<number> {
    const sockets = Array.from({ length: callers }, () => createSocket("udp4"));
    const cost = await this.#warmCost(async (at, caller) => {
      const labels = [serviceOf(at), "service", "consul", ""].map(
        (label) => String.fromCharCode(label.length) + label,
      );
      const socket = sockets[caller] ?? assert.fail();
      socket.send(
        Buffer.from(`\0\0\0\0\0\x01\0\0\0\0\0\0${labels.join("")}\0\x01\0\x01`, "latin1"),
        this.#server.dnsPort,
        "127.0.0.1",
      );
      const [response] = await once(socket, "message", { signal: AbortSignal.timeout(30_000) });
      assert.ok(response.readUInt16BE(6) > 0, "a DNS response without records");
    });
    for (const socket of sockets) socket.close();
    return cost;
  }

  #beat(at: number): Promise<unknown> {
    return this.#call("PUT", `agent/check/pass/service:i-${(at * 7_919) % this.#instances}`);
  }

  #service(at: number): string {
    return `s-${at % (this.#instances / serviceSize)}`;
  }

  async #warmCost(operation: (at: number, caller: number) => Promise<unknown>): Promise<number> {
    await this.#cost(Infinity, 2_000, operation);
    return await this.#cost(Infinity, 3_000, operation);
  }

  async #cost(
    count: number,
    millis: number,
    operation: (at: number, caller: number) => Promise<unknown>,
  ): Promise<number> {
    const end = performance.now() + millis;
    const before = await this.#micros();
    let done = 0;
    await Promise.all(
      Array.from({ length: callers }, async (_, caller) => {
        while (done < count && performance.now() < end) await operation(done++, caller);
      }),
    );
    return ((await this.#micros()) - before) / done;
  }

  async #micros(): Promise<number> {
    return 1e6 * (await cpuSeconds(this.#server.pids));
  }

  #call(method: string, path: string, body?: string): Promise<{ readonly index: number }> {
    const options = {
      host: "127.0.0.1",
      port: this.#server.httpPort,
      method,
      path: `/v1/${path}`,
      agent: this.#connections,
    };
    return new Promise((resolve, reject) => {
      request(options, (response) => {
        if (response.statusCode !== 200)
          reject(new Error(`${method} ${path}: ${response.statusCode}`));
        response
          .resume()
          .on("end", () => resolve({ index: Number(response.headers["x-consul-index"]) }));
      })
        .on("error", reject)
        .end(body);
    });
  }
}
