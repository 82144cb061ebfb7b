/** A real Prometheus that takes remote write, and the way to write to it or to anything like it. */
import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { compressSync } from "snappy";
import { ChildProgram } from "./child-program.ts";
import { freePorts } from "./free-port.ts";

/** Values by time in milliseconds, by labels in the form `a="1",b="2"`. */
export type Matrix = ReadonlyMap<string, ReadonlyMap<number, number>>;

/** Times at which a query is evaluated, in milliseconds. */
export interface Steps {
  readonly firstMillis: number;
  readonly lastMillis: number;
  readonly stepMillis: number;
}

export interface PrometheusOptions {
  /** @default prometheus */
  readonly binary?: string;
  readonly flags?: readonly string[];
  /** The host and port to listen on. @default a free port of the loopback interface */
  readonly address?: string;
  /** A command that runs the program as the same process, such as `nsenter`. */
  readonly wrapper?: readonly string[];
}

/** The installed Prometheus, and the Prometheus 3 that `PROMETHEUS3_BINARY` names, if any. */
export const prometheusBinaries = ["prometheus", process.env["PROMETHEUS3_BINARY"] || []].flat();

const waitMillis = 120_000;

export class Prometheus implements AsyncDisposable {
  readonly url: string;
  readonly #program: ChildProgram;
  readonly #directory: string;

  private constructor(url: string, program: ChildProgram, directory: string) {
    this.url = url;
    this.#program = program;
    this.#directory = directory;
  }

  /** @param configuration - The content of `prometheus.yml`. */
  static async start(
    configuration: object = {},
    options: PrometheusOptions = {},
  ): Promise<Prometheus> {
    const directory = await mkdtemp(join(tmpdir(), "quorate-prometheus-"));
    const address = options.address ?? `127.0.0.1:${(await freePorts(1))[0]}`;
    // JSON is YAML, too.
    await writeFile(join(directory, "prometheus.yml"), JSON.stringify(configuration));
    const flags = [
      `--config.file=${join(directory, "prometheus.yml")}`,
      `--storage.tsdb.path=${join(directory, "data")}`,
      `--web.listen-address=${address}`,
      "--web.enable-remote-write-receiver",
      "--web.enable-lifecycle",
      ...(options.flags ?? []),
    ];
    const [command, ...words] = [...(options.wrapper ?? []), options.binary ?? "prometheus"];
    const program = new ChildProgram(command ?? "", [...words, ...flags], {
      timeoutMillis: waitMillis,
    });
    await program.errorOutput(/Server is ready/);
    return new Prometheus(`http://${address}`, program, directory);
  }

  /** Replaces the content of `prometheus.yml`, and returns when it is in force. */
  async reload(configuration: object): Promise<void> {
    await writeFile(join(this.#directory, "prometheus.yml"), JSON.stringify(configuration));
    const signal = AbortSignal.timeout(waitMillis);
    const response = await fetch(`${this.url}/-/reload`, { method: "POST", signal });
    assert.ok(response.ok, await response.text());
  }

  /** Returns a text such as `3.5.0`. */
  async version(): Promise<string> {
    const signal = AbortSignal.timeout(waitMillis);
    const response = await fetch(`${this.url}/api/v1/status/buildinfo`, { signal });
    return ((await response.json()) as { data: { version: string } }).data.version;
  }

  /** The values of an expression at each step. */
  async evaluate(query: string, steps: Steps): Promise<Matrix> {
    return await evaluate(this.url, query, steps);
  }

  /** The samples of the last three hours, without staleness markers. */
  async samples(selector: string): Promise<Matrix> {
    return await ask(this.url, "query", { query: `${selector}[3h]` });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#program[Symbol.asyncDispose]();
    await rm(this.#directory, { recursive: true, force: true });
  }
}

/** The values of an expression at each step, from any store with Prometheus's query API. */
export async function evaluate(
  url: string,
  query: string,
  { firstMillis, lastMillis, stepMillis }: Steps,
): Promise<Matrix> {
  const start = `${firstMillis / 1_000}`;
  const end = `${lastMillis / 1_000}`;
  return await ask(url, "query_range", { query, start, end, step: `${stepMillis}ms` });
}

async function ask(url: string, path: string, parameters: Record<string, string>): Promise<Matrix> {
  const response = await fetch(`${url}/api/v1/${path}?${new URLSearchParams(parameters)}`, {
    signal: AbortSignal.timeout(waitMillis),
  });
  const body = await response.text();
  assert.ok(response.ok, `${parameters["query"]}: ${body}`);
  const { data } = JSON.parse(body) as {
    data: { result: { metric: Record<string, string>; values: [number, string][] }[] };
  };
  return new Map(
    data.result.map(({ metric, values }) => [
      Object.entries(metric)
        .map(([name, value]) => `${name}="${value}"`)
        .join(),
      new Map(
        values.map(([seconds, value]) => [
          Math.round(seconds * 1_000),
          Number(value.replace("Inf", "Infinity")),
        ]),
      ),
    ]),
  );
}

/**
 * Posts a request of remote write 1.0.
 *
 * @param from - An address of the loopback interface: receivers tell senders apart by it.
 * @throws Error if there is no response.
 */
export function remoteWrite(
  url: string,
  message: Uint8Array,
  from = "127.0.0.1",
): Promise<{ readonly status: number; readonly body: string }> {
  const headers = { "content-encoding": "snappy", "content-type": "application/x-protobuf" };
  const signal = AbortSignal.timeout(waitMillis);
  return new Promise((resolve, reject) => {
    request(`${url}/api/v1/write`, { method: "POST", headers, localAddress: from, signal })
      .on("response", (response) => {
        text(response).then((body) => resolve({ status: response.statusCode ?? 0, body }), reject);
      })
      .on("error", reject)
      .end(compressSync(Buffer.from(message)));
  });
}
