/** The programs that are measured, and a plain HTTP client for them. */
import { mkdtemp, rm } from "node:fs/promises";
import { Agent, type IncomingHttpHeaders, type OutgoingHttpHeaders, request } from "node:http";
import { Agent as TlsAgent } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ClusterProcesses } from "../../support/cluster-processes.ts";
import { etcdBinary } from "../../support/etcd-process.ts";
import { issue } from "../../support/certificates.ts";
import { otherRelease } from "../aggregator/contenders.ts";
import { commonFlags } from "../peer.ts";

/** The directory of the commands: this checkout's, or that in `RELEASE_BIN`. */
export const programsFolder: string =
  otherRelease ?? join(import.meta.dirname, "../../../node_modules/.bin");

/** The certificate of servers with TLS. */
export const certificate = issue("bench", { hosts: ["127.0.0.1"] });

/** The words that start one of our programs. */
export function commandOf(name: string): readonly [string, string] {
  return [process.execPath, join(programsFolder, name)];
}

/** Starts one member of Quorate or etcd. */
export async function startMember(
  isOurs: boolean,
  stack: AsyncDisposableStack,
): Promise<{ readonly endpoint: string; readonly pid: number }> {
  const command = isOurs ? commandOf("quorate") : ([etcdBinary] as const);
  const cluster = stack.use(await ClusterProcesses.start(1, { command, flags: commonFlags }));
  const { endpoint, pid = 0 } = cluster.member(0);
  return { endpoint, pid };
}

/** Makes a directory that is removed with the stack. */
export async function temporaryFolder(stack: AsyncDisposableStack): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), "quorate-bench-"));
  stack.defer(() => rm(folder, { recursive: true, force: true }));
  return folder;
}

/** A whole response. */
export interface Answer {
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

// Idle connections are given up before a server closes them.
const reuse = { keepAlive: true, timeout: 4_000, maxFreeSockets: 4_096 };
const agents = { plain: new Agent(reuse), tls: new TlsAgent({ ...reuse, ca: certificate.cert }) };

/** Sends a request; an object is sent as JSON. @throws Error whose cause is a status from 300 on */
export function send(
  method: string,
  url: string,
  body?: string | object,
  headers: OutgoingHttpHeaders = {},
): Promise<Answer> {
  const agent = url.startsWith("https:") ? agents.tls : agents.plain;
  const isJson = typeof body === "object" && !(body instanceof Uint8Array);
  return new Promise((resolve, reject) => {
    request(url, { method, headers, agent }, (response) => {
      const chunks: Buffer[] = [];
      response.on("data", (chunk: Buffer) => chunks.push(chunk)).on("error", reject);
      response.on("end", () => {
        const { statusCode = 0 } = response;
        const whole = Buffer.concat(chunks);
        if (statusCode < 300) resolve({ headers: response.headers, body: whole });
        else
          reject(
            new Error(`${method} ${url}: ${statusCode} ${whole.subarray(0, 300)}`, {
              cause: statusCode,
            }),
          );
      });
    })
      .on("error", reject)
      .end(isJson ? JSON.stringify(body) : body);
  });
}

/** Counts a text in a response, which is cheaper than parsing it. */
export function countIn({ body }: Pick<Answer, "body">, text: string): number {
  let count = 0;
  for (let at = body.indexOf(text); at >= 0; at = body.indexOf(text, at + 1)) count += 1;
  return count;
}
