/** Starts the counted programs, and talks to them. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { Agent, createServer, type IncomingMessage, request } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer, text } from "node:stream/consumers";
import { connect } from "@quorate/client";
import { NodeTimers } from "@quorate/platform";
import { RuleStore } from "@quorate/rule-store";
import { parseRules, planChanges } from "@quorate/rules";
import { compressSync } from "snappy";
import { freePorts } from "../support/free-port.ts";
import type { CountedPrograms } from "./counted-programs.ts";

const agent = new Agent({ keepAlive: true });

/** Sends an HTTP request that must succeed. Unlike `fetch`, it has no timers. */
export async function send(
  method: string,
  url: string,
  body: Uint8Array | string = "",
  headers: Readonly<Record<string, string>> = {},
): Promise<string> {
  const sent = request(url, { method, agent, headers }).end(body);
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  const content = await text(response);
  assert.ok(Number(response.statusCode) < 300, `${url}: ${response.statusCode} ${content}`);
  return content;
}

/** @returns The members' endpoints. */
export async function startStore(programs: CountedPrograms, size = 1): Promise<string[]> {
  const addresses = (await freePorts(2 * size)).map((port) => `127.0.0.1:${port}`);
  const peers = addresses.splice(size).map((address) => `http://${address}`);
  const members = addresses.map((address, at) =>
    programs.start("quorate", [
      `--name=m${at}`,
      `--listen-client-urls=http://${address}`,
      `--advertise-client-urls=http://${address}`,
      `--listen-peer-urls=${peers[at]}`,
      `--initial-advertise-peer-urls=${peers[at]}`,
      `--initial-cluster=${peers.map((url, index) => `m${index}=${url}`).join()}`,
    ]),
  );
  for (const member of members) await programs.until(member, /ready to serve client requests/);
  return addresses;
}

export interface CountedAggregator extends Disposable {
  readonly url: string;
  /** The compressed requests that its receiver has got. */
  readonly received: Buffer[];
  /** Compresses a request of remote write, and runs the programs until it is accepted. */
  write(bytes: Uint8Array): Promise<unknown>;
}

/** Starts a member, a receiver and an aggregator. @param rules - The content of a rule file. */
export async function startAggregator(
  programs: CountedPrograms,
  rules: object,
  flags: readonly string[] = [],
): Promise<CountedAggregator> {
  const endpoints = await startStore(programs);
  await programs.finish(storeRules(endpoints, rules));
  const received: Buffer[] = [];
  const receiver = createServer({ keepAliveTimeout: 0 }, (incoming, response) => {
    void buffer(incoming).then((body) => {
      received.push(body);
      programs.defer(() => response.writeHead(204).end());
    });
  });
  await once(receiver.listen(0, "127.0.0.1").unref(), "listening");
  const url = `http://127.0.0.1:${(await freePorts(1))[0]}`;
  const aggregator = programs.start("quorate-aggregator", [
    ...["--id=a", "--data-dir=a", `--endpoints=${endpoints.join()}`, `--listen-url=${url}`],
    `--remote-write-url=http://127.0.0.1:${(receiver.address() as AddressInfo).port}`,
    ...flags,
  ]);
  await programs.until(aggregator, /"serving"/);
  await programs.pass(1_000);
  const headers = { "content-encoding": "snappy", "content-type": "application/x-protobuf" };
  return {
    url,
    received,
    write: (bytes) =>
      programs.finish(send("POST", `${url}/api/v1/write`, compressSync(bytes), headers)),
    [Symbol.dispose]: () => void receiver.close(),
  };
}

async function storeRules(endpoints: readonly string[], rules: object): Promise<void> {
  // The client's deadlines and pauses must not depend on the real clock.
  const clock = { monotonicMillis: () => 0, wallMillis: () => 0 };
  const timers = new NodeTimers();
  timers.setTimer = () => ({ cancel: () => undefined });
  await using client = connect({ endpoints, runtime: { clock, timers } });
  const store = new RuleStore(client);
  const options = { author: "test", cutoverNanos: 1n };
  const [document = {}] = parseRules(JSON.stringify(rules));
  await store.createNamespace("default", options);
  await store.change("default", (present) => planChanges(present, document), options);
}
