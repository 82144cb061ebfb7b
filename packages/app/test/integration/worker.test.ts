import assert from "node:assert/strict";
import cluster from "node:cluster";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { startMemberInProcess } from "../../../../test/support/member-in-process.ts";

test("a cluster's worker has an id of its own, and serves its idle connections while it closes", async (t) => {
  await using member = await startMemberInProcess();
  const exec = `${member.directory}/worker.mjs`;
  writeFileSync(
    exec,
    `import { createServer } from "node:http";
    import { setTimeout } from "node:timers/promises";
    import { join } from "${pathToFileURL(`${import.meta.dirname}/../../src/index.ts`).href}";
    const server = createServer({ keepAliveTimeout: 0 }, (_, response) => response.end()).listen(0, "127.0.0.1");
    const app = await join({ service: "cart", server, endpoints: "${member.endpoint}", deadlineMillis: 60_000 });
    process.send([server.address().port, app.registration.instance.id]);
    server.once("request", () => app.close({ deadlineMillis: 600_000 }).then(() => process.exit(0)));
    while (server.listening) await setTimeout(10);
    process.send("no longer listening");`,
  );
  cluster.setupPrimary({ exec, execArgv: [], args: [] });
  const worker = cluster.fork();
  t.after(() => worker.process.kill("SIGKILL"));
  const exited = once(worker, "exit");
  const [[port, id]] = await once(worker, "message");
  assert.equal(id, `127.0.0.1:${port}-${worker.process.pid}`);
  const socket = connect(port, "127.0.0.1");
  const post = () => socket.write("POST / HTTP/1.1\r\nHost: cart\r\nContent-Length: 0\r\n\r\n");
  const responses = text(socket);
  post();
  await Promise.race([once(worker, "message"), exited]);
  post();
  assert.deepEqual((await responses).match(/(?<=Connection: )\S+/g), ["keep-alive", "close"]);
  assert.deepEqual(await exited, [0, null]);
});
