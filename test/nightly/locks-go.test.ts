/** The manual's Go program, built with etcd's client, beside Node's locks and elections. */
import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { ChildProgram } from "../support/child-program.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { root } from "../support/documents.ts";
import { assertSharesWithNode, ownersExample } from "../support/shared-owners.ts";

test("the manual's Go shares a lock and an election with Node", async () => {
  await using cluster = await ClusterProcesses.start(1);
  const { endpoint } = cluster.member(0);
  const program = join(cluster.directory, "example");
  await writeFile(`${program}.go`, ownersExample("go", endpoint));
  // That module has the versions and checksums of etcd's client.
  await promisify(execFile)("go", ["build", "-o", program, `${program}.go`], {
    cwd: join(root, "test/scenarios/bad-day/go"),
  });
  const start = () => new ChildProgram(program, [], { timeoutMillis: 120_000 });
  await assertSharesWithNode(endpoint, start);
});
