import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { ChildProgram } from "../support/child-program.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { freePorts } from "../support/free-port.ts";

const program = join(import.meta.dirname, "../../node_modules/.bin/quorate-aggregator");

test("an aggregator signs in with a password saved on Windows, and outlives its permission", async () => {
  await using cluster = await ClusterProcesses.start(1, { flags: ["--bcrypt-cost=4"] });
  const { endpoints, directory } = cluster;
  await using root = connect({ endpoints, auth: { user: "root", password: "pä" } });
  for (const name of ["root", "aggregator"]) {
    await root.auth.userAdd({ name, password: "pä" });
    await root.auth.userGrantRole({ user: name, role: "root" });
  }
  await root.auth.authEnable({});
  await writeFile(`${directory}/password`, "\ufeffpä\r\n");
  const url = `http://127.0.0.1:${(await freePorts(1))[0]}`;
  const flags = [
    ...[
      `--endpoints=${endpoints[0]}`,
      "--user=aggregator",
      `--password-file=${directory}/password`,
    ],
    ...["--id=a", `--listen-url=${url}`, `--data-dir=${directory}/a`, "--remote-write-url=none"],
  ];
  const options = { timeoutMillis: 120_000 };
  await using aggregator = new ChildProgram(process.execPath, [program, ...flags], options);
  await aggregator.errorOutput(/"serving"/);
  await root.auth.userRevokeRole({ name: "aggregator", role: "root" });
  await aggregator.errorOutput(/(Cannot follow the placement.*permission denied[^]*){2}/);
  assert.match(await (await fetch(`${url}/metrics`)).text(), /^process_cpu_seconds_total \d/m);
});
