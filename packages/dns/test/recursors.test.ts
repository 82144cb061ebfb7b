import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test, type TestContext } from "node:test";
import { SimClock, SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { type Answer, decode, encode, type Packet } from "dns-packet";
import { type Recursor, recursorMillis, Recursors } from "../src/recursors.ts";
import { createResponder } from "../src/responder.ts";
import { FixedCatalog, instance, query, summary } from "./fixture.ts";

const answers: Answer[] = [
  { name: "db.example.test", type: "CNAME", data: "a.example.test" },
  { name: "a.example.test", type: "A", data: "10.9.0.1" },
  { name: "unasked.example.test", type: "A", data: "10.9.0.2" },
];
const toResponse = (packet: Buffer, rest: Packet) =>
  encode({ ...decode(packet), type: "response", ...rest });

/** A recursor that sends these responses to each query, and tells of it. */
async function serveUdp(context: TestContext, ...responses: readonly Packet[]) {
  const socket = createSocket("udp4");
  socket.on("message", (packet, { port, address }) => {
    for (const each of responses) socket.send(toResponse(packet, each), port, address);
  });
  await once(socket.bind(0, "127.0.0.1"), "listening");
  context.after(() => void socket.close());
  return { socket, host: "127.0.0.1", port: socket.address().port };
}

function responderWith(addresses: readonly Recursor[], pendingMax = 9) {
  const time = new SimScheduler();
  const runtime = { timers: new SimTimers(time), clock: new SimClock(time) };
  const catalog = new FixedCatalog([instance("named", "db.example.test")]);
  const recursors = new Recursors({ addresses, pendingMax }, runtime);
  const respond = createResponder(catalog, { node: "host" }, recursors);
  const ask = (name: string, transport: "udp" | "tcp" = "udp") =>
    new Promise<Buffer>((resolve) => {
      const response = respond(query(name), transport, resolve);
      if (response !== undefined) resolve(response);
    });
  return { time, ask };
}

test("other zones go to the first recursor with an answer, and the own zone to none", async (context) => {
  const forged = { questions: [{ name: "other.test", type: "A" as const }] };
  const { ask } = responderWith([
    await serveUdp(context, { flags: 5 }),
    await serveUdp(context, forged, { answers: answers.slice(1, 2) }),
  ]);
  for (const name of ["a.example.test", "9.9.9.10.in-addr.arpa"]) {
    const response = await ask(name);
    assert.equal(`${decode(response).id} ${summary(response)}`, "7 NOERROR, A 10.9.0.1");
  }
  const own = await ask("nobody.service.consul");
  assert.equal(summary(own), "NXDOMAIN, SOA of consul");
  assert.ok(decode(own).flag_ra);
});

test("a silent recursor costs its deadline once, and waiting queries are bounded", async (context) => {
  const silent = await serveUdp(context);
  const { ask, time } = responderWith([silent, await serveUdp(context, { flags: 3 })], 1);
  const first = ask("a.example.test");
  await once(silent.socket, "message");
  assert.equal(summary(await ask("b.example.test")), "SERVFAIL");
  time.advance(recursorMillis);
  assert.equal(summary(await first), "NXDOMAIN");
  assert.equal(summary(await ask("b.example.test")), "NXDOMAIN");
});

test("an alias to another zone gets its addresses, or stands alone", async (context) => {
  const found = await responderWith([await serveUdp(context, { answers })]).ask(
    "named.service.consul",
  );
  assert.deepEqual(
    decode(found).answers?.map(({ name }) => name),
    ["named.service.consul", "db.example.test", "a.example.test"],
  );
  const { ask } = responderWith([await serveUdp(context, { flags: 2 })]);
  assert.equal(summary(await ask("named.service.consul")), "NOERROR, CNAME db.example.test");
});

test("a query over TCP is forwarded over TCP", async (context) => {
  const server = createServer((socket) =>
    socket.once("data", (bytes: Buffer) => {
      const response = toResponse(bytes.subarray(2), { answers: answers.slice(1, 2) });
      socket.write(Uint8Array.of(0));
      socket.end(Buffer.concat([Uint8Array.of(response.length), response]));
    }),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const { ask } = responderWith([{ host: "127.0.0.1", port }]);
  assert.equal(summary(await ask("a.example.test", "tcp")), "NOERROR, A 10.9.0.1");
});
