/** A real API server, with a member as its etcd, accepts deploy/kubernetes. */
import assert from "node:assert/strict";
import { generateKeyPairSync, randomUUID } from "node:crypto";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { ChildProgram, type ProgramEnd } from "../support/child-program.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";

const binaries = process.env["KUBERNETES_BINARIES"] ?? "";
const skip =
  binaries === "" && "KUBERNETES_BINARIES names no folder with kube-apiserver and kubectl";
const manifests = join(import.meta.dirname, "../../deploy/kubernetes");

/** Starts an API server that listens on loopback, and has no node, webhook or other server to call. */
function startApiServer(store: ClusterProcesses, port: number, token: string): ChildProgram {
  const [key, tokens] = [join(store.directory, "key.pem"), join(store.directory, "tokens.csv")];
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  writeFileSync(key, privateKey.export({ type: "pkcs1", format: "pem" }));
  writeFileSync(tokens, `${token},admin,1,system:masters\n`);
  return new ChildProgram(join(binaries, "kube-apiserver"), [
    `--etcd-servers=http://${store.member(0).endpoint}`,
    "--bind-address=127.0.0.1",
    "--advertise-address=127.0.0.1",
    "--endpoint-reconciler-type=none",
    `--secure-port=${port}`,
    `--cert-dir=${store.directory}`,
    `--token-auth-file=${tokens}`,
    "--authorization-mode=RBAC",
    "--service-cluster-ip-range=10.96.0.0/24",
    "--service-account-issuer=https://127.0.0.1",
    `--service-account-key-file=${key}`,
    `--service-account-signing-key-file=${key}`,
  ]);
}

test("the manifests pass strict validation and the restricted level", { skip }, async () => {
  await using store = await ClusterProcesses.start(1);
  const [port = 0] = await freePorts(1);
  const token = randomUUID();
  await using server = startApiServer(store, port, token);
  await server.errorOutput(/Serving securely/);
  const connection = [
    `--server=https://127.0.0.1:${port}`,
    `--certificate-authority=${store.directory}/apiserver.crt`,
    `--token=${token}`,
  ];
  const kubectl = (...words: readonly string[]): Promise<ProgramEnd> =>
    ChildProgram.run(join(binaries, "kubectl"), [...connection, ...words], {
      // Away from the user's own clusters.
      environment: { HOME: store.directory },
      timeoutMillis: 120_000,
    });
  const apply = (folder: string): Promise<ProgramEnd> =>
    kubectl("apply", "-k", folder, "--validate=strict", "--warnings-as-errors");
  await until(120_000, "the API server", async () => {
    return (await kubectl("get", "--raw=/readyz")).code === 0 || undefined;
  });

  for (const outcome of ["created", "unchanged|configured"]) {
    const { code, stdout, stderr } = await apply(manifests);
    assert.deepEqual({ code, stderr }, { code: 0, stderr: "" });
    assert.match(stdout, new RegExp(`^statefulset.apps/quorate (${outcome})$`, "m"));
  }
  await using client = connect({ endpoints: store.endpoints });
  assert.ok(await client.get("/registry/daemonsets/quorate/quorate-agent"));

  // Both checks are in force.
  const copy = join(store.directory, "manifests");
  for (const [right, wrong, complaint] of [
    ["readOnlyRootFilesystem", "readOnlyRootFileSystem", /unknown field/],
    ["runAsNonRoot: true", "runAsNonRoot: false", /violate PodSecurity "restricted/],
  ] as const) {
    cpSync(manifests, copy, { recursive: true });
    const path = join(copy, "members.yaml");
    writeFileSync(path, readFileSync(path, "utf8").replace(right, wrong));
    const { code, stderr } = await apply(copy);
    assert.equal(code, 1);
    assert.match(stderr, complaint);
  }
});
