/**
 * A program that uses `quorate-client`, or else etcd3 and a plain `fetch`. Each line of its input
 * names a call, which it makes ten times. It then prints a dot.
 */
import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import type { join } from "@quorate/app";

const [library = "", endpoints = "", port = "", instances = ""] = process.argv.slice(2);
let count = 0;

type Calls = Readonly<Record<string, () => Promise<unknown>>>;

async function read(responding: Promise<Response>): Promise<void> {
  assert.equal(await (await responding).text(), "42");
}

async function ours(): Promise<Calls> {
  const quorate: { join: typeof join } = await import(library);
  const instance = { endpoints, address: "127.0.0.1", port: Number(port) };
  for (let id = 0; id < Number(instances); id += 1)
    await quorate.join({ ...instance, service: "prices", id: `prices-${id}` });
  const app = await quorate.join({ endpoints, calls: ["prices"] });
  return {
    fetch: () => read(app.fetch("http://prices/items/7")),
    join: async () => (await quorate.join({ ...instance, service: "cart" })).close(),
    lock: async () => assert.equal(await app.withLock("invoices", () => 42), 42),
    job: async () =>
      assert.equal(await app.withLock(`job-${count++}`, () => 42, { atLeastSeconds: 60 }), 42),
  };
}

async function theirs(): Promise<Calls> {
  const { Etcd3 } = await import("etcd3");
  const client = new Etcd3({ hosts: endpoints });
  return {
    fetch: () => read(fetch(`http://127.0.0.1:${port}/items/7`)),
    join: async () => {
      const own = new Etcd3({ hosts: endpoints });
      const lease = own.lease(10);
      await lease.put("services/cart/1").value(`127.0.0.1:${port}`);
      await lease.revoke();
      own.close();
    },
    lock: async () => assert.equal(await client.lock("invoices").do(() => 42), 42),
    job: async () => assert.equal(await client.lock(`job-${count++}`).do(() => 42), 42),
  };
}

const calls = await (library === "etcd3" ? theirs() : ours());
for await (const name of createInterface({ input: process.stdin })) {
  const call = calls[name] ?? assert.fail(`Cannot find the call ${name}`);
  for (let left = 10; left > 0; left -= 1) await call();
  process.stdout.write(".");
}
