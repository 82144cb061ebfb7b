/** `quorate:///NAME` with real gRPC servers and clients, and a real store. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { promisify } from "node:util";
import * as grpc from "@grpc/grpc-js";
import { connect } from "@quorate/client";
import {
  Catalog,
  CatalogWriter,
  registerResolver,
  type ServiceDefinition,
} from "@quorate/registry";
import { startTestCluster } from "@quorate/server";
import { until } from "../support/deadline.ts";

const cluster = await startTestCluster();
const store = connect({ endpoints: cluster.endpoints });
const catalog = new Catalog(store);
await catalog.start();
const writer = new CatalogWriter(catalog);
await writer.registerNode("n", {
  address: "127.0.0.1",
  taggedAddresses: {},
  meta: {},
  isExternal: true,
});
registerResolver(catalog);
after(async () => {
  catalog.close();
  store.close();
  await cluster.close();
});

const encode = (text: string): Buffer => Buffer.from(text);

/** Registers a server that responds with its id, except to the request "hang". */
async function serve(service: string, id: string, fields: Partial<ServiceDefinition> = {}) {
  const server = new grpc.Server();
  const respond: grpc.handleUnaryCall<string, string> = ({ request }, done) => {
    if (request !== "hang") done(null, id);
  };
  server.register("/test.Who/Ask", respond, encode, String, "unary");
  const port = await promisify(server.bindAsync.bind(server))(
    "127.0.0.1:0",
    grpc.ServerCredentials.createInsecure(),
  );
  const definition = {
    ...{ service, id, address: "", port, tags: [], meta: {}, taggedAddresses: {}, checks: [] },
    ...{ weights: { passing: 1, warning: 1 }, enableTagOverride: false },
    ...fields,
  };
  await writer.register("n", definition);
  return { definition, [Symbol.dispose]: () => server.forceShutdown() };
}

function dial(target: string, options: grpc.ChannelOptions = {}) {
  const client = new grpc.Client(target, grpc.credentials.createInsecure(), {
    "grpc.enable_http_proxy": 0,
    ...options,
  });
  /** The response, or the message of the error. */
  const ask = (request = "who"): Promise<string> =>
    new Promise((resolve) => {
      client.makeUnaryRequest("/test.Who/Ask", encode, String, request, (error, response) =>
        resolve(error?.message ?? response ?? ""),
      );
    });
  /** Waits until consecutive calls reach exactly these instances, given in alphabetical order. */
  const reaches = (ids: string) =>
    until(60_000, `calls to reach ${ids}`, async () => {
      const seen = [];
      while (seen.length < ids.length) seen.push(await ask());
      return seen.sort().join("") === ids || undefined;
    });
  return { ask, reaches, channel: client.getChannel(), [Symbol.dispose]: () => client.close() };
}

test("calls follow weights, tags, and instances that come, go and die", async () => {
  using all = dial("quorate:///web");
  using tagged = dial("quorate:///web?tag=v2");
  assert.match(await all.ask(), /^14 UNAVAILABLE: .* service "web": none is registered/);
  using a = await serve("web", "a", { weights: { passing: 3, warning: 1 } });
  await all.reaches("aaaa");
  assert.match(await tagged.ask(), /"web" tagged "v2": none is registered/);
  using b = await serve("web", "b", { tags: ["v2"] });
  await all.reaches("aaaaaaaaabbb");
  await tagged.reaches("bbbb");
  await writer.register("n", { ...a.definition, weights: { passing: 1, warning: 1 } });
  await all.reaches("aaaabbbb");
  // It dies, but stays registered.
  b[Symbol.dispose]();
  await all.reaches("aaaa");
  await until(
    60_000,
    "an error",
    async () => /Cannot connect to service "web"/.test(await tagged.ask()) || undefined,
  );
  for (const id of "ab") await writer.deregister("n", id);
  assert.match(await all.ask(), /service "web": none is registered/);
});

test("calls stay in their zone while it has an instance", async () => {
  using near = dial("quorate:///zoned?zone=east");
  using _a = await serve("zoned", "a", { meta: { zone: "west" } });
  using _b = await serve("zoned", "b", { meta: { zone: "east" } });
  await near.reaches("bbbb");
  await writer.deregister("n", "b");
  await near.reaches("aaaa");
  await writer.deregister("n", "a");
});

for (const policy of ["round_robin", "pick_first"]) {
  test(`a channel keeps its own timeout and ${policy}, and learns that no instance is left`, async () => {
    const config = {
      loadBalancingConfig: [{ [policy]: {} }],
      methodConfig: [{ name: [{ service: "test.Who" }], timeout: "0.5s" }],
    };
    using _server = await serve(policy, "c");
    using client = dial(`quorate:///${policy}`, { "grpc.service_config": JSON.stringify(config) });
    await client.reaches("c");
    assert.match(await client.ask("hang"), /DEADLINE_EXCEEDED/);
    await writer.deregister("n", "c");
    assert.match(await client.ask(), new RegExp(`UNAVAILABLE: .*"${policy}": none is registered`));
  });
}

test("a malformed target is rejected when the client is created", () => {
  for (const rest of ["//web", "//host/web", "///?tag=a", "///web?tags=a", "///web?tag=", "///%"])
    assert.throws(() => dial(`quorate:${rest}`), /expected quorate:\/\/\/SERVICE/, rest);
});

test("old, idle and new channels keep the last known endpoints while the store is away", async () => {
  using _first = await serve("my api", "d");
  using client = dial("quorate:///my%20api", { "grpc.client_idle_timeout_ms": 1_000 });
  await client.reaches("d");
  await cluster.member(0).stop();
  assert.equal(await client.ask(), "d");
  await until(60_000, "the channel to go idle", () =>
    Promise.resolve(
      client.channel.getConnectivityState(false) === grpc.connectivityState.IDLE || undefined,
    ),
  );
  using late = dial("quorate:///my%20api");
  assert.deepEqual([await client.ask(), await late.ask()], ["d", "d"]);
  await cluster.member(0).start();
  await until(60_000, "the store", () =>
    catalog.sync(5_000).then(
      () => true,
      () => undefined,
    ),
  );
  using _second = await serve("my api", "e");
  await client.reaches("de");
});
