/** `startTestCluster`, as other people's tests use it. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { startTestCluster } from "@quorate/server";
import { ChildProgram } from "../support/child-program.ts";
import { until } from "../support/deadline.ts";

const isListening = (endpoint: string): Promise<boolean> =>
  fetch(`http://${endpoint}/version`).then(
    () => true,
    () => false,
  );

test("members stop and start with their endpoints and data, with or without a majority", async () => {
  await using cluster = await startTestCluster({ size: 3 });
  await using client = connect({ endpoints: cluster.endpoints });
  await client.put("key", "kept");
  await cluster.member(0).stop();
  assert.deepEqual(await Promise.all(cluster.endpoints.map(isListening)), [false, true, true]);
  for (const member of cluster.members) await member.stop();
  for (const member of cluster.members) await member.start();
  await cluster.member(1).restart();
  await using second = connect({ endpoints: [cluster.member(1).endpoint] });
  assert.equal((await second.get("key"))?.text(), "kept");
  assert.throws(() => cluster.member(3), /from 0 to 2/);
  await cluster.close();
  assert.equal(existsSync(cluster.directory), false);
  assert.deepEqual(await Promise.all(cluster.endpoints.map(isListening)), [false, false, false]);
  await assert.rejects(cluster.member(0).start(), /Cannot start member m0: the cluster is closed/);
});

test("invalid options are rejected", async () => {
  await assert.rejects(startTestCluster({ size: 0 }), /size is 0, expected/);
  await assert.rejects(startTestCluster({ flags: ["--no-such-flag"] }), /no-such-flag/);
  await assert.rejects(startTestCluster({ flags: ["--name=mine"] }), /--name is not allowed/);
});

for (const ending of ["is killed", "forgets to close it"]) {
  test(`a cluster ignores ETCD_* and goes with a process that ${ending}`, async () => {
    const script = `
      import { startTestCluster } from "@quorate/server";
      const { directory, endpoints } = await startTestCluster();
      console.log(JSON.stringify([directory, ...endpoints]));
      process.stdin.resume();`;
    const environment = { ETCD_NAME: "mine", ETCD_HEARTBEAT_INTERVAL: "invalid" };
    const argv = ["--input-type=module", "--eval", script];
    await using program = new ChildProgram(process.execPath, argv, { environment });
    const [directory, endpoint] = JSON.parse(await program.output(/\n/)) as [string, string];
    assert.ok(existsSync(directory) && (await isListening(endpoint)));
    if (ending === "is killed") program.signal("SIGKILL");
    else program.closeInput();
    assert.equal((await program.end()).code, ending === "is killed" ? "SIGKILL" : 0);
    await until(60_000, "the end of the cluster", async () =>
      existsSync(directory) || (await isListening(endpoint)) ? undefined : true,
    );
  });
}
