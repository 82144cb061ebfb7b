/**
 * A member refuses no request because somebody else's user has changed. etcdctl logs each refusal,
 * also one that it retries.
 */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { issue, save } from "../support/certificates.ts";
import { ChildProgram } from "../support/child-program.ts";
import { ClusterProcesses, quorateCommand } from "../support/cluster-processes.ts";

const timeoutMillis = 120_000;

test("etcdctl writes, by certificate and by password, while other users and roles change", async (context) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-users-"));
  context.after(() => rmSync(folder, { recursive: true }));
  const issuer = issue("ca", { isCa: true });
  const caFile = save(folder, issuer).certFile;
  const server = save(folder, issue("server", { issuer, hosts: ["127.0.0.1"] }));
  await using cluster = await ClusterProcesses.start(1, {
    command: quorateCommand,
    clientScheme: "https",
    flags: [
      ...[`--cert-file=${server.certFile}`, `--key-file=${server.keyFile}`],
      ...[`--trusted-ca-file=${caFile}`, "--client-cert-auth", "--bcrypt-cost=4"],
    ],
  });
  const endpoint = `https://127.0.0.1:${cluster.member(0).clientPort}`;
  const { cert, key } = issue("root", { issuer });
  const tls = { ca: issuer.cert, cert, key };
  await using root = connect({ endpoints: [endpoint], tls, defaultDeadlineMillis: timeoutMillis });
  const { auth } = root;
  const add = async (name: string, password = ""): Promise<void> => {
    await auth.roleAdd({ name });
    await auth.roleGrantPermission({ name, perm: { permType: 2, key: Buffer.from("k") } });
    await auth.userAdd({ name, password, options: { noPassword: password === "" } });
    await auth.userGrantRole({ user: name, role: name });
  };
  await Promise.all([add("root"), add("certified"), add("named", "secret")]);
  await auth.authEnable({});

  let isOver = false;
  const change = async (name: string): Promise<void> => {
    while (!isOver) {
      await add(name);
      await auth.userDelete({ name });
      await auth.roleDelete({ role: name });
    }
  };
  const write = async (certified: string, ...login: readonly string[]): Promise<void> => {
    const { certFile, keyFile } = save(folder, issue(certified, { issuer }));
    const words = [
      ...[
        `--endpoints=${endpoint}`,
        `--cacert=${caFile}`,
        `--cert=${certFile}`,
        `--key=${keyFile}`,
      ],
      ...["--dial-timeout=2m", "--command-timeout=2m", ...login, "put", "k", "v"],
    ];
    const options = { environment: { ETCDCTL_API: "3" }, timeoutMillis };
    for (let count = 0; count < 10; count += 1) {
      const { code, stdout, stderr } = await ChildProgram.run("/usr/bin/etcdctl", words, options);
      assert.deepEqual({ code, stdout, stderr }, { code: 0, stdout: "OK\n", stderr: "" });
    }
  };
  const writes = Promise.all([write("certified"), write("stranger", "--user=named:secret")]);
  await Promise.all([writes.finally(() => (isOver = true)), ...["a", "b", "c"].map(change)]);
});
