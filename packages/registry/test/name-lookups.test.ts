import assert from "node:assert/strict";
import { test } from "node:test";
import { NameLookups } from "../src/probes/name-lookups.ts";
import { isOwnTrouble } from "../src/probes/own-trouble.ts";

test("a name that hangs takes one look-up of the process, and holds up no other name", async (context) => {
  const asked: string[] = [];
  const lookups = new NameLookups((host) => new Promise(() => asked.push(host)));
  // The helper keeps no process alive; in an agent, the deadline of the probe does.
  const alive = setInterval(() => undefined, 1_000);
  context.after(() => clearInterval(alive));
  void lookups.resolve("slow");
  void lookups.resolve("slow");
  const found = lookups.resolve("localhost");
  assert.ok(lookups.isWaiting("localhost") && !lookups.isWaiting("slow"));
  assert.match((await found)[0]?.address ?? "", /^(127\.0\.0\.1|::1)$/);
  assert.deepEqual(asked, ["slow"]);
});

test("a shortage on this host is not a failure of the service, but a refused connection is", () => {
  const error = (code: string) => Object.assign(new Error(code), { code, address: "127.0.0.1" });
  const codes = ["EMFILE", "ENOMEM", "EADDRNOTAVAIL", "ECONNREFUSED", "ENOTFOUND"];
  assert.deepEqual(codes.map(error).map(isOwnTrouble), [true, true, true, false, false]);
});
