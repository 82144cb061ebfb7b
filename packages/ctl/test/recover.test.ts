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
const releases = {
  "this release": {},
  "0.4.0": { names: undefined, silentUrls: [] },
  "0.3.0": { names: undefined, silentUrls: undefined },
};

for (const [release, lacking] of Object.entries(releases)) {
  test(`recover tells a paused member of ${release} from a proxy that hangs up`, async (t) => {
    let isPaused = false;
    await using peer = createServer((socket) => {
      socket.on("error", () => undefined);
      socket.once("data", () => (isPaused ? t.mock.timers.tick(60_000) : socket.destroy()));
    });
    await once(peer.listen(0, "127.0.0.1"), "listening");
    const url = `http://127.0.0.1:${(peer.address() as AddressInfo).port}`;
    const survey = { reports: [report], silent: [{ url, cause: "no response" }], nowMillis: 1 };
    const plan = { ...planRecovery(survey, { source: "empty" }), ...lacking };
    const directory = await mkdtemp(join(tmpdir(), "quorate-"));
    t.after(() => rm(directory, { recursive: true }));
    await using member = createHttpServer((_, response) => response.end(JSON.stringify(plan)));
    await once(member.listen(join(directory, recoverySocketName)), "listening");
    t.mock.timers.enable({ apis: ["setTimeout"] });
    const recover = () => quoratectl(["recover", "--empty", "--dry-run", "--data-dir", directory]);

    assert.match((await recover()).stdout, /Start an empty cluster/);
    isPaused = true;
    const { stdout, stderr } = await recover();
    assert.ok(
      stdout.includes(`reached ${url}, which ${JSON.stringify(report.name)} cannot`),
      stdout,
    );
    assert.match(stderr, /Cannot recover while members run.*paused/s);
  });
}
