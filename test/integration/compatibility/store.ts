/** Opens the member of a fixture, and compares what an agent serves from it. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { Agent, commandLine } from "@quorate/agent";
import { connect, type AuthOptions, type Client } from "@quorate/client";
import { noopLogger } from "@quorate/platform";
import { loadOptions, restoreSnapshot, startServer } from "@quorate/server";
import { openDataDirectory } from "../../../packages/agent/src/data-directory.ts";
import { until } from "../../support/deadline.ts";
import { freePorts } from "../../support/free-port.ts";
import { waitMillis } from "./later-programs.ts";

/** Starts a member, from a snapshot if one is given. @returns A function that connects to it. */
export async function open(context: TestContext, directory: string, snapshotPath?: string) {
  const local = "http://127.0.0.1:0";
  const loaded = await loadOptions(
    [
      ...["--name=old", `--data-dir=${directory}`, `--listen-client-urls=${local}`],
      ...["--advertise-client-urls=http://127.0.0.1:18001", `--listen-peer-urls=${local}`],
    ],
    {},
  );
  assert.ok(loaded.kind === "run", JSON.stringify(loaded));
  if (snapshotPath !== undefined) await restoreSnapshot({ snapshotPath, server: loaded.options });
  const server = await startServer(loaded.options, noopLogger, {
    onFatal: (error) => assert.fail(String(error)),
    onRemoved: () => assert.fail("removed"),
  });
  const clients: Client[] = [];
  context.after(() => {
    for (const client of clients) client.close();
    return server.close();
  });
  await server.ready;
  return (auth?: AuthOptions): Client => {
    const client = connect({ endpoints: server.clientUrls, ...(auth && { auth }) });
    clients.push(client);
    return client;
  };
}

/**
 * Starts the fixture's agent in this process.
 * @returns What `/readyz` says once it has judged the store.
 */
export async function verdictOfAgent(
  folder: string,
  { endpoints }: Client,
  auth?: AuthOptions,
): Promise<string> {
  const address = `127.0.0.1:${(await freePorts(1)).join()}`;
  const parsed = commandLine.parse(
    [
      ...["--node=host", `--data-dir=${folder}/agent`, "--advertise-address=127.0.0.1"],
      ...[`--http-address=${address}`, "--dns-address=127.0.0.1:0"],
    ],
    {},
  );
  assert.ok(parsed.kind === "run");
  await using client = connect({ endpoints, ...(auth && { auth }) });
  const directory = await openDataDirectory(parsed.options);
  const agent = new Agent(parsed.options, client, noopLogger, { directory });
  // A start ends only with a store that the agent trusts.
  agent.start().catch(() => undefined);
  return await until(waitMillis, "the agent to judge the store", async () => {
    const response = await fetch(`http://${address}/readyz`).catch(() => undefined);
    const text = await response?.text();
    return response?.ok === true || text?.includes("The store ") === true ? text : undefined;
  }).finally(() => agent.close());
}

/** Compares an agent's responses with those in the fixture's `responses.json`. */
export async function assertResponses(url: string, folder: string, headers = {}): Promise<void> {
  const responses = parseResponse(readFileSync(join(folder, "responses.json"), "utf8"));
  for (const [path, expected] of Object.entries(Object(responses))) {
    const actual = parseResponse(await (await fetch(`${url}/v1/${path}`, { headers })).text());
    assert.deepEqual(withFieldsOf(expected, actual), expected, path);
  }
}

/** Leaves out what is not stored: the order of lists, and when an agent first saw a node alive. */
function parseResponse(text: string): unknown {
  const nameOf = ({
    AccessorID,
    CheckID,
    Key,
    ID,
    Service,
  }: Record<string, { ID?: unknown }>): string =>
    JSON.stringify(AccessorID ?? CheckID ?? Key ?? ID ?? Service?.ID ?? "");
  return JSON.parse(text, (_name, value) => {
    if (Array.isArray(value)) return value.sort((a, b) => nameOf(a).localeCompare(nameOf(b)));
    return value?.CheckID === "serfHealth" ? { ...value, ChangedAt: "" } : value;
  });
}

/** Leaves out of `actual` the fields that later releases have added. Lists keep all their items. */
export function withFieldsOf(expected: unknown, actual: unknown): unknown {
  if (Array.isArray(expected) && Array.isArray(actual))
    return actual.map((item, index) => withFieldsOf(expected[index], item));
  if (!(expected instanceof Object && actual instanceof Object)) return actual;
  return Object.fromEntries(
    Object.entries(expected).map(([name, value]) => [
      name,
      withFieldsOf(value, Reflect.get(actual, name)),
    ]),
  );
}
