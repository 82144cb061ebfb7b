/** A real API server of Kubernetes, which keeps its data in a member. */
import { generateKeyPairSync } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ChildProgram } from "./child-program.ts";
import type { ClusterProcesses } from "./cluster-processes.ts";

/** The folder of Kubernetes' programs; empty if there is none. */
export const binaries: string = process.env["KUBERNETES_BINARIES"] ?? "";

export function startApiServer(store: ClusterProcesses, port: number, token: string): ChildProgram {
  const key = join(store.directory, "key.pem");
  const tokens = join(store.directory, "tokens.csv");
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  writeFileSync(key, privateKey.export({ type: "pkcs1", format: "pem" }));
  writeFileSync(tokens, `${token},admin,1,system:masters\n`);
  return new ChildProgram(
    join(binaries, "kube-apiserver"),
    [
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
    ],
    { timeoutMillis: 120_000 },
  );
}

/** @returns The path of the file. */
export function writeKubeconfig(directory: string, port: number, token: string): string {
  const cluster = {
    server: `https://127.0.0.1:${port}`,
    "certificate-authority": join(directory, "apiserver.crt"),
  };
  const config = {
    "current-context": "test",
    contexts: [{ name: "test", context: { cluster: "test", user: "test" } }],
    clusters: [{ name: "test", cluster }],
    users: [{ name: "test", user: { token } }],
  };
  const kubeconfig = join(directory, "kubeconfig");
  writeFileSync(kubeconfig, JSON.stringify(config), { mode: 0o600 });
  return kubeconfig;
}
