/** Consul's API and DNS: an agent and its member together, beside one Consul server. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:http";
import { setTimeout as pause } from "node:timers/promises";
import { until } from "../../support/deadline.ts";
import { freePorts } from "../../support/free-port.ts";
import { startDiscoveryServer } from "../discovery/servers.ts";
import { type Meter, meterOf } from "./meter.ts";
import { type Answer, countIn, programsFolder, send } from "./programs.ts";
import {
  calls,
  inLanes,
  type Row,
  type Setting,
  stage,
  textOf,
  times,
  type Work,
} from "./stage.ts";

/** What serves Consul's API. Paths begin after `/v1/`. */
export interface Api {
  readonly meter: Meter;
  readonly stack: AsyncDisposableStack;
  readonly address: string;
  readonly dnsPort: number;
  readonly pids: readonly number[];
  /** The endpoint of our member. */
  readonly endpoint: string;
  get(path: string): Promise<Answer>;
  put(path: string, body?: string | object): Promise<Answer>;
}

const serviceSize = 10;
const parse = ({ body }: Answer) => JSON.parse(String(body));

/** Starts an empty agent and its member, or Consul. */
async function startApi(
  { isOurs }: Pick<Setting, "isOurs">,
  stack: AsyncDisposableStack,
  hasTokens = false,
): Promise<Api> {
  const options = { release: programsFolder, hasTokens };
  const server = stack.use(
    await startDiscoveryServer(isOurs ? "quorate" : "consul", true, options),
  );
  const address = `127.0.0.1:${server.httpPort}`;
  return {
    ...{ meter: meterOf(server.pids), stack, address },
    ...{ dnsPort: server.dnsPort, pids: server.pids, endpoint: server.endpoint },
    get: (path) => send("GET", `http://${address}/v1/${path}`),
    put: (path, body) => send("PUT", `http://${address}/v1/${path}`, body),
  };
}

/** Work that reads a path with `count` mentions of a text, which are its units. */
function listing({ get }: Api, path: string, text: string, count: number): Work {
  return {
    step: async () => {
      assert.equal(countIn(await get(path), text), count);
      return count;
    },
  };
}

/** Work in which a change wakes `count` blocking queries. */
function waking(
  { get }: Api,
  path: string,
  count: number,
  change: (at: number) => Promise<unknown>,
): Work {
  return {
    step: async (at) => {
      const index = Number((await get(path)).headers["x-consul-index"]);
      const waiting = Promise.all(times(count, () => get(`${path}?index=${index}`)));
      const [answers] = await Promise.all([waiting, pause(5 + count / 5).then(() => change(at))]);
      assert.ok(answers.every(({ headers }) => Number(headers["x-consul-index"]) > index));
      return count;
    },
  };
}

interface Keys extends Api {
  readonly value: string;
  /** Draws one of the keys of the folder `settings`. */
  key(): string;
}

/** Gives an API `size` keys of 256 bytes. */
export async function withKeys(api: Api, { size, random }: Setting): Promise<Keys> {
  const keys = times(size, (at) => `settings/${textOf(random, 8)}/${at}`);
  const value = textOf(random, 256);
  const batches = times(size / 25, (at) => keys.slice(25 * at, 25 * at + 25));
  await inLanes(batches, 4, (batch) => api.put("txn", operationsOf(batch, value)));
  return { ...api, value, key: () => random.pick(keys) };
}

function operationsOf(keys: readonly string[], value: string): object {
  return keys.map((Key) => ({ KV: { Verb: "set", Key, Value: btoa(value) } }));
}

const keyRows: readonly Row<Keys>[] = [
  {
    name: "consul-key-get",
    unit: "call",
    required: 2,
    work: ({ get, key }) =>
      calls(async () => assert.equal(countIn(await get(`kv/${key()}`), '"Value"'), 1)),
  },
  {
    name: "consul-key-put",
    unit: "call",
    required: 2,
    work: ({ put, key, value }) =>
      calls(async (at) => assert.equal(parse(await put(`kv/${key()}`, `${value}${at}`)), true)),
  },
  {
    name: "consul-folder-whole",
    unit: "key",
    work: (api, { size }) => listing(api, "kv/settings/?recurse", '"Value"', size),
  },
  {
    name: "consul-folder-names",
    unit: "key",
    work: (api, { size }) => listing(api, "kv/settings/?keys", '"settings/', size),
  },
  {
    name: "consul-transaction",
    unit: "call with four keys",
    work: ({ put, key, value }) =>
      calls(async (at) => {
        const keys = [...new Set(times(4, key))];
        const answer = await put("txn", operationsOf(keys, `${value}${at}`));
        assert.equal(countIn(answer, '"Key"'), keys.length);
      }),
  },
  {
    name: "consul-session",
    unit: "creation, renewal and end",
    work: ({ put }) =>
      calls(async () => {
        const { ID } = parse(await put("session/create", { TTL: "60s" }));
        assert.equal(parse(await put(`session/renew/${ID}`)).length, 1);
        await put(`session/destroy/${ID}`);
      }),
  },
  {
    name: "consul-lock",
    unit: "acquire and release",
    work: async ({ put }) => {
      const sessions = await Promise.all(times(8, () => put("session/create", {}).then(parse)));
      return calls(async (_, lane) => {
        for (const verb of ["acquire", "release"])
          assert.equal(parse(await put(`kv/locks/${lane}?${verb}=${sessions[lane].ID}`)), true);
      });
    },
  },
  {
    name: "consul-blocking-key",
    unit: "woken query",
    work: async (api, { size }) => {
      await api.put("kv/flag", "first");
      return waking(api, "kv/flag", size / 100, (at) => api.put("kv/flag", String(at)));
    },
  },
];

/** The registration of an instance on another node. One in a hundred fails its check. */
function instanceOf(at: number, zone: string, isFailing = at % 100 === 99): object {
  const node = at % 50;
  const ID = `i-${at}`;
  const Address = `127.1.${at >> 8}.${at & 255}`;
  const Service = `s-${Math.floor(at / serviceSize)}`;
  return {
    ...{ Node: `node-${node}`, Address: `127.2.0.${node + 1}` },
    Service: { ID, Service, Address, Port: 8_000, Tags: ["v1", "http"], Meta: { zone } },
    Check: { CheckID: ID, Name: ID, ServiceID: ID, Status: isFailing ? "critical" : "passing" },
  };
}

/** Starts an API whose catalog has `size` instances, in services of ten. */
export async function startCatalog(setting: Setting, stack: AsyncDisposableStack): Promise<Api> {
  const { size, random } = setting;
  const api = await startApi(setting, stack);
  const instances = random.shuffle(times(size, (at) => instanceOf(at, textOf(random, 4))));
  await inLanes(instances, 16, (instance) => api.put("catalog/register", instance));
  await until(60_000, "the catalog", async () => {
    return countIn(await api.get("health/state/any"), '"CheckID":"i-') === size || undefined;
  });
  return api;
}

function serviceOf({ size, random }: Setting): string {
  return `s-${random.nextInt(size / serviceSize)}`;
}

/** Work that asks DNS for the records of services: of type 1 for A, and 33 for SRV. */
function lookingUp({ dnsPort, stack }: Api, setting: Setting, type: number): Work {
  const sockets = times(8, () => stack.use(createSocket("udp4")));
  return calls(async (_, lane) => {
    const labels = [serviceOf(setting), "service", "consul", ""];
    const name = labels.map((label) => String.fromCharCode(label.length) + label).join("");
    const query = `\0\0\0\0\0\x01\0\0\0\0\0\0${name}\0${String.fromCharCode(type)}\0\x01`;
    const socket = sockets[lane] ?? assert.fail();
    socket.send(Buffer.from(query, "latin1"), dnsPort, "127.0.0.1");
    const [response] = await once(socket, "message");
    assert.ok(response.readUInt16BE(6) > 0, "a DNS response without records");
  });
}

const catalogRows: readonly Row<Api>[] = [
  ...["health", "catalog"].map((view): Row<Api> => ({
    name: `consul-${view}-service`,
    unit: "call",
    work: ({ get }, setting) =>
      calls(async () => {
        const answer = await get(`${view}/service/${serviceOf(setting)}`);
        assert.equal(countIn(answer, '"zone"'), serviceSize);
      }),
  })),
  {
    name: "consul-catalog-names",
    unit: "service",
    work: (api, { size }) => listing(api, "catalog/services", '"s-', size / serviceSize),
  },
  {
    name: "consul-catalog-node",
    unit: "instance",
    work: (api, { size }) => listing(api, "catalog/node/node-7", '"zone"', size / 50),
  },
  {
    name: "consul-failing-checks",
    unit: "failing check",
    required: 5,
    work: (api, { size }) => listing(api, "health/state/critical", '"CheckID"', size / 100),
  },
  { name: "dns-addresses", unit: "query", work: (api, setting) => lookingUp(api, setting, 1) },
  { name: "dns-srv", unit: "query", work: (api, setting) => lookingUp(api, setting, 33) },
  {
    name: "consul-blocking-service",
    unit: "woken query",
    work: (api, { size }) =>
      waking(api, "health/service/s-0", size / 50, (at) =>
        api.put("catalog/register", instanceOf(0, "a", at % 2 === 0)),
      ),
  },
  {
    name: "consul-catalog-register",
    unit: "call",
    work: ({ put }, { size, random }) =>
      calls((at) => put("catalog/register", instanceOf(random.nextInt(size), String(at)))),
  },
];

function register({ put }: Api, at: number, Check: object): Promise<Answer> {
  const Name = `s-${Math.floor(at / serviceSize)}`;
  return put("agent/service/register", { ID: `i-${at}`, Name, Port: 8_000, Check });
}

const ttlCheck = { TTL: "10m", Status: "passing" };

/** Starts an API whose own node has `size` instances. */
export async function startHost(setting: Setting, stack: AsyncDisposableStack): Promise<Api> {
  const api = await startApi(setting, stack);
  await inLanes(times(setting.size, Number), 8, (at) => register(api, at, ttlCheck));
  return api;
}

const hostRows: readonly Row<Api>[] = [
  {
    name: "consul-heartbeat",
    unit: "call",
    work: ({ put }, { size, random }) =>
      calls(() => put(`agent/check/pass/service:i-${random.nextInt(size)}`)),
  },
  {
    name: "consul-agent-services",
    unit: "instance",
    work: (api, { size }) => listing(api, "agent/services", '"ID":"i-', size),
  },
  {
    name: "consul-register",
    unit: "registration and removal",
    work: (api, { size }) =>
      calls(async (at) => {
        await register(api, size + at, ttlCheck);
        await api.put(`agent/service/deregister/i-${size + at}`);
      }),
  },
];

/** Work that reads a key with one of `size` tokens, whose policy has `size` rules. */
async function readingWithTokens({ address, put }: Api, { size, random }: Setting): Promise<Work> {
  const call = (method: string, path: string, token: string, body?: object) =>
    send(method, `http://${address}/v1/${path}`, body, { "x-consul-token": token });
  const root = await until(60_000, "tokens", () => put("acl/bootstrap").then(parse, () => {}));
  const rules = times(size, (at) => `key_prefix "team-${at}/" { policy = "read" }`);
  const Rules = ['key_prefix "" { policy = "deny" }', ...rules].join("\n");
  await call("PUT", "acl/policy", root.SecretID, { Name: "teams", Rules });
  await call("PUT", "kv/team-1/key", root.SecretID, {});
  const tokens: string[] = [];
  for (let left = size; left > 0; left -= 1) {
    const made = await call("PUT", "acl/token", root.SecretID, { Policies: [{ Name: "teams" }] });
    tokens.push(parse(made).SecretID);
  }
  await assert.rejects(call("GET", "kv/other", random.pick(tokens)), /403/);
  return calls(() => call("GET", "kv/team-1/key", random.pick(tokens)));
}

/** Work that counts the probes of `size` checks, each of which has one a second. */
async function probing(api: Api, { size, isQuick }: Setting, kind: "HTTP" | "TCP"): Promise<Work> {
  let probes = 0;
  const [port] = await freePorts(1);
  const server = createServer((_, response) => response.end("ok")).listen(port, "127.0.0.1");
  server.on(kind === "HTTP" ? "request" : "connection", () => (probes += 1));
  api.stack.defer(() => void server.close());
  const target = `${kind === "HTTP" ? "http://" : ""}127.0.0.1:${port}`;
  const check = { [kind]: target, Interval: "1s", Timeout: "10s" };
  await inLanes(times(size, Number), 8, (at) => register(api, at, check));
  return {
    step: async () => {
      const before = probes;
      await pause(1_000);
      return probes - before;
    },
    settle: () =>
      until(60_000, "passing checks", async () => {
        return countIn(await api.get("agent/checks"), '"passing"') === size || undefined;
      }),
    steps: isQuick ? { warm: 1, measured: 2 } : { warm: 10, measured: 8 },
  };
}

/** The stages of discovery. */
export const consulStages = [
  stage({
    beside: "Consul",
    size: 1_000,
    start: async (setting, stack) => withKeys(await startApi(setting, stack), setting),
    rows: keyRows,
  }),
  stage({ beside: "Consul", size: 500, start: startCatalog, rows: catalogRows }),
  stage({ beside: "Consul", size: 30, start: startHost, rows: hostRows }),
  stage({
    beside: "Consul",
    size: 5,
    start: (setting, stack) => startApi(setting, stack, true),
    rows: [{ name: "consul-token", unit: "get of a key", work: readingWithTokens }],
  }),
  ...(["HTTP", "TCP"] as const).map((kind) =>
    stage({
      ...{ beside: "Consul", size: 20, isPaced: true },
      start: (setting, stack) => startApi(setting, stack),
      rows: [
        {
          name: `consul-${kind.toLowerCase()}-check`,
          unit: "probe",
          work: (api, setting) => probing(api, setting, kind),
        },
      ],
    }),
  ),
];
