import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { recoverySocketName } from "@quorate/snapshot";
import { planRecovery } from "../../member/src/recovery/plan.ts";
import { quoratectl } from "./host.ts";

const report = {
  name: 'x "1"',
  standby: undefined,
  isOrdered: false,
  data: undefined,
  backup: undefined,
  failure: "",
};

test("recover tells a paused member from a proxy that hangs up", async (t) => {
  let isPaused = false;
  const timeLimit = new AbortController();
  t.mock.method(AbortSignal, "timeout", () => timeLimit.signal);
  await using peer = createServer((socket) => {
    socket.on("error", () => undefined);
    socket.once("data", () => (isPaused ? timeLimit.abort() : socket.destroy()));
  });
  await once(peer.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(peer.address() as AddressInfo).port}`;
  const survey = { reports: [report], silent: [{ url, cause: "no response" }], nowMillis: 1 };
  const plan = planRecovery(survey, { source: "empty" });
  const directory = await mkdtemp(join(tmpdir(), "quorate-"));
  t.after(() => rm(directory, { recursive: true }));
  await using member = createHttpServer((_, response) => response.end(JSON.stringify(plan)));
  await once(member.listen(join(directory, recoverySocketName)), "listening");
  const recover = () => quoratectl(["recover", "--empty", "--dry-run", "--data-dir", directory]);

  assert.match((await recover()).stdout, /Start an empty cluster/);
  isPaused = true;
  const { stdout, stderr } = await recover();
  assert.ok(stdout.includes(`reached ${url}, which ${JSON.stringify(report.name)} cannot`), stdout);
  assert.match(stderr, /Cannot recover while members run.*paused/s);
});
