/** When an instance is offered, and how it drains, with real sockets. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { after, before, describe, test } from "node:test";
import { type App, join, Registry } from "@quorate/app";
import { until } from "../../../test/support/deadline.ts";
import { unboundPort } from "../../../test/support/free-port.ts";
import {
  type MemberInProcess,
  startMemberInProcess,
} from "../../../test/support/member-in-process.ts";

describe("an instance", () => {
  let member: MemberInProcess;
  before(async () => (member = await startMemberInProcess()));
  after(() => member[Symbol.asyncDispose]());

  const open = (options: object): Promise<App> =>
    join({ endpoints: member.endpoint, deadlineMillis: 60_000, logger: { warn() {} }, ...options });
  const isOffered = async ({ client, registration }: App): Promise<boolean> =>
    (await new Registry(client).resolve(registration?.instance.service ?? "")).instances.length > 0;
  const untilOffered = (app: App, wanted: boolean): Promise<true> =>
    until(60_000, `offered: ${wanted}`, async () => (await isOffered(app)) === wanted || undefined);

  test("is withdrawn at once when the program closes its server, until it listens again", async () => {
    const server = createServer().listen(0, "127.0.0.1");
    // With this TTL, no regular check comes during the test.
    const app = await open({ service: "closes", server, ttlSeconds: 3_600 });
    const { port } = server.address() as AddressInfo;
    assert.equal(await isOffered(app), true);
    server.close();
    await untilOffered(app, false);
    server.listen(port, "127.0.0.1");
    await untilOffered(app, true);
    await app.close({ drainMillis: 0 });
  });

  test("with only a port is offered while something listens on it", async () => {
    const port = await unboundPort();
    // This address reaches this host, and unlike loopback it is tried in a container too.
    const warnings: string[] = [];
    const logger = { warn: (message: string) => void warnings.push(message) };
    const app = await open({ service: "later", address: "0.0.0.0", port, ttlSeconds: 3, logger });
    assert.equal(await isOffered(app), false);
    const server = createServer().listen(port, "127.0.0.1");
    await untilOffered(app, true);
    await until(
      60_000,
      "its state",
      async () => app.registration?.state === "registered" || undefined,
    );
    assert.deepEqual(warnings, [], "a start is no problem");
    server.close();
    await untilOffered(app, false);
    await until(60_000, "a warning", async () =>
      warnings.find((each) => /not registered/.test(each)),
    );
    await app.close({ drainMillis: 0 });
  });

  test("with a server is offered at a port that is published elsewhere", async () => {
    const server = createServer().listen(0, "127.0.0.1");
    const app = await open({ service: "published", server, port: await unboundPort() });
    assert.equal(await isOffered(app), true);
    await assert.rejects(app.close({ drainMillis: -1 }), /drainMillis: expected a number/);
    await app.close({ drainMillis: 0 });
  });

  test("serves a caller that goes on calling after it has left", async () => {
    const server = createServer((_request, response) => response.end()).listen(0, "127.0.0.1");
    const app = await open({ service: "called", server, ttlSeconds: 600 });
    const url = `http://${app.registration?.instance.address}/`;
    await fetch(url);
    const closed = Promise.all([app.close(), once(server, "close")]);
    await untilOffered(app, false);
    // This outlasts the drain of an instance that nobody calls.
    for (const enough = AbortSignal.timeout(1_500); !enough.aborted;) await fetch(url);
    await closed;
  });
});
