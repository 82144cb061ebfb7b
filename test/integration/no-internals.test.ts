import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect as connectTls } from "node:tls";
import { connect } from "@quorate/client";
import { issue, save } from "../support/certificates.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";

/** Makes a Node on which the use of internals ends the process. */
const tripwires = `
  const trip = (name) => { console.error("used " + name); process.exit(70); };
  require("v8").setFlagsFromString = trip;
  require("vm").Script = function () { trip("the code cache"); };
  for (const method of ["get", "set"]) {
    const own = Reflect[method];
    Reflect[method] = (...given) =>
      given[0] instanceof require("events") && /^_/.test(String(given[1])) ? trip(given[1]) : own(...given);
  }`;

test("with QUORATE_NO_NODE_INTERNALS a cluster replicates, and checks client certificates", async () => {
  await using cluster = await ClusterProcesses.create(2, { clientScheme: "https" });
  const preload = join(cluster.directory, "tripwires.cjs");
  writeFileSync(preload, tripwires);
  const ca = issue("ca", { isCa: true });
  const own = save(cluster.directory, issue("member", { issuer: ca, hosts: ["127.0.0.1"] }));
  const flags = [
    `--cert-file=${own.certFile}`,
    `--key-file=${own.keyFile}`,
    `--trusted-ca-file=${save(cluster.directory, ca).certFile}`,
  ];
  const environment = { NODE_OPTIONS: `--require=${JSON.stringify(preload)}` };
  const first = cluster.member(0);
  const second = cluster.member(1);
  first.launch({ flags, environment });
  assert.equal((await first.ended()).code, 70, "without the switch");

  const life = { flags, environment: { ...environment, QUORATE_NO_NODE_INTERNALS: "1" } };
  await Promise.all([first.start(life), second.start(life)]);
  const { cert, key } = issue("user", { issuer: ca });
  await using writer = connect({ endpoints: [first.endpoint], tls: { ca: ca.cert, cert, key } });
  await using reader = connect({ endpoints: [second.endpoint], tls: { ca: ca.cert, cert, key } });
  await writer.put("key", "value");
  assert.equal((await reader.get("key"))?.text(), "value");

  const stranger = issue("stranger");
  const socket = connectTls(first.clientPort, first.host, {
    ca: ca.cert,
    cert: stranger.cert,
    key: stranger.key,
  });
  await new Promise((resolve) =>
    socket
      .on("error", () => undefined)
      .on("close", resolve)
      .resume(),
  );
  await first.logged(/stranger.* is not from a trusted CA/);
  assert.doesNotMatch(first.log.join("\n"), /unrecognized/);
});
