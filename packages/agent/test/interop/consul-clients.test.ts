/** Consul's clients, unchanged, against an agent on etcd. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import Consul from "consul";
import { startAgent } from "../../../../test/support/agent-process.ts";
import { ChildProgram } from "../../../../test/support/child-program.ts";
import { until } from "../../../../test/support/deadline.ts";
import { startStore } from "../../../../test/support/store.ts";

const store = await startStore("etcd");
const agent = await startAgent(store.endpoints);
const consul = new Consul({ host: "127.0.0.1", port: agent.httpPort });
after(async () => {
  await agent[Symbol.asyncDispose]();
  await store.close();
});

test("Node's client registers, sends heartbeats and watches", async (context) => {
  let seen = "";
  const watch = consul.watch({
    method: consul.health.service,
    options: { service: "web", passing: "true" },
  });
  watch.on(
    "change",
    (entries: Array<{ Service: { ID: string } }>) =>
      (seen = `[${entries.map(({ Service }) => Service.ID).join(",")}]`),
  );
  context.after(() => watch.end());
  const sees = (wanted: string) => until(60_000, wanted, async () => seen === wanted || undefined);

  await sees("[]");
  await consul.agent.service.register({
    name: "web",
    id: "web-1",
    port: 80,
    check: { name: "beat", ttl: "10m", timeout: "1s" },
  });
  await consul.agent.check.pass("service:web-1");
  await sees("[web-1]");
  await consul.agent.check.fail("service:web-1");
  await sees("[]");
});

test("Python's client takes a lock, which ends with its session", async () => {
  const program = `
import consul
c = consul.Consul(port=${agent.httpPort})
a, b = (c.session.create(ttl=600, lock_delay=0) for _ in "ab")
print(c.kv.put("job/lock", "a", acquire=a), c.kv.put("job/lock", "b", acquire=b))
c.session.destroy(a)
print(c.kv.put("job/lock", "b", acquire=b), c.kv.get("job/lock")[1]["LockIndex"], c.kv.get("", keys=True, separator="/")[1])`;
  const { stdout, stderr } = await ChildProgram.run("/usr/bin/python3", ["-c", program]);
  assert.equal(stdout, "True False\nTrue 2 ['job/']\n", stderr);
});

// Debian builds Prometheus without consul_sd.
test("Prometheus finds an instance by http_sd", async (context) => {
  await consul.agent.service.register({ name: "api", port: agent.httpPort, meta: { zone: "a" } });
  const directory = mkdtempSync(join(tmpdir(), "quorate-sd-"));
  context.after(() => rmSync(directory, { recursive: true }));
  const job = {
    job_name: "api",
    http_sd_configs: [{ url: `${agent.url}/sd?service=api` }],
  };
  writeFileSync(join(directory, "p.yaml"), JSON.stringify({ scrape_configs: [job] }));
  const words = ["check", "service-discovery", "--timeout=2s", join(directory, "p.yaml"), "api"];
  await until(120_000, "the target", async () => {
    const { code, stdout, stderr } = await ChildProgram.run("promtool", words);
    assert.equal(code, 0, stderr);
    return stdout.includes('"__meta_quorate_metadata_zone": "a"') || undefined;
  });
});
