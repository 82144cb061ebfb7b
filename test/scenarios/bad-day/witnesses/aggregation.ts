/**
 * A sender writes two steady gauges to both aggregators by remote write, and a rule sums them. One
 * of the pair keeps leading, so results keep arriving, and each has the right value (R6).
 */
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { Agent, request } from "node:https";
import { tmpdir } from "node:os";
import { buffer } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import { compressSync, uncompressSync } from "snappy";
import { decodeSamples, encodeSamples } from "../../../support/traffic/write-request.ts";
import type { Day } from "../day.ts";
import { silences } from "../history.ts";
import { addressOf, aggregatorUrlOf, operator } from "../hosts.ts";
import { now } from "../journal.ts";
import { receiverOf } from "../platform.ts";
import type { Witness } from "./witness.ts";

const rules = {
  rules: [{ match: "connections_open", without: ["pod"], interval: "5s", type: "gauge" }],
};
/**
 * A rule applies after its propagation delay, from the next window on. Until then its inputs pass
 * through.
 */
const cutOverMillis = 6_000;
const pods = { "cart-0": 3, "cart-1": 4 };
const sum = 7;
/** A window, the lateness of 15 s, and twice the leader's TTL of 10 s, with some slack. */
const silenceMaxMillis = 50_000;

export const aggregation: Witness = {
  async start(day, source) {
    await applyRules(day);
    createServer(async (incoming, response) => {
      const body = await buffer(incoming).catch(() => undefined);
      const samples = body ? decodeSamples(uncompressSync(body) as Buffer) : [];
      // The inputs passed through before the rule, and end with staleness markers.
      for (const { labels, atMillis, value } of samples) {
        if ("pod" in labels && value === "stale") continue;
        day.journal.add({ at: now(), host: operator, source, kind: "result", atMillis, value });
      }
      response.writeHead(204).end();
    }).listen(receiverOf(day.hosts).port, addressOf(operator));
    for (const host of day.hosts.aggregators) void pause(cutOverMillis).then(() => send(day, host));
  },
  check(history, name) {
    const results = history.journal.of<{ value: number | "stale" }>(name, "result");
    const wrong = results.flatMap((result) => {
      if (result.value === sum) return [];
      return { at: result.at, says: `a result is ${result.value}, not ${sum}`, evidence: [result] };
    });
    return [...wrong, ...silences(results, history.served([]), silenceMaxMillis, "no result came")];
  },
};

export async function applyRules(day: Day): Promise<void> {
  const file = `${tmpdir()}/rules.json`;
  writeFileSync(file, JSON.stringify(rules));
  await day.quoratectl(["rules", "apply", "-f", file, "--propagation-delay=1s"]);
}

/** Sends in order, and repeats a request until it is accepted, as Prometheus does. */
async function send(day: Day, host: string): Promise<never> {
  const agent = new Agent({ keepAlive: true });
  for (let next = Math.floor(Date.now() / 1_000); ; await pause(1_000)) {
    const count = Math.floor(Date.now() / 1_000) - next;
    const samples = Array.from({ length: count }, (_, index) => {
      return Object.entries(pods).map(([pod, value]) => {
        const labels = { __name__: "connections_open", pod };
        return { labels, atMillis: (next + index) * 1_000, value };
      });
    });
    const headers = {
      "content-encoding": "snappy",
      "content-type": "application/x-protobuf",
      authorization: `Bearer ${day.credentials.senderToken}`,
    };
    const signal = AbortSignal.timeout(30_000);
    const options = { method: "POST", agent, headers, signal, ...day.credentials.tlsOf("witness") };
    const status = await new Promise<number | undefined>((resolve) => {
      request(`${aggregatorUrlOf(host)}/api/v1/write`, options)
        .on("response", (response) => resolve(response.resume().statusCode))
        .on("error", () => resolve(undefined))
        .end(compressSync(Buffer.from(encodeSamples(samples.flat()))));
    });
    if (status !== undefined && status < 500) next += count;
  }
}
