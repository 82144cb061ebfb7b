/** gRPC and H2PING checks. */
import { type ClientHttp2Session, connect } from "node:http2";
import type { Socket } from "node:net";
import type { Probe, ProbeTls } from "../definitions.ts";
import { splitAddress } from "./allowed-targets.ts";
import { type Attempt, openTcp, openTls } from "./connect.ts";
import { maxOutputBytes, type ProbeResult } from "./probe-result.ts";

interface Target {
  readonly address: string;
  readonly tls?: ProbeTls | undefined;
}

/** Calls `grpc.health.v1.Health/Check`, whose messages have one field each. */
export async function probeGrpc(
  probe: Extract<Probe, { kind: "grpc" }>,
  attempt: Attempt,
): Promise<ProbeResult> {
  const session = await openSession(probe, attempt);
  const stream = session.request({
    ":method": "POST",
    ":path": "/grpc.health.v1.Health/Check",
    "content-type": "application/grpc",
    te: "trailers",
  });
  stream.on("error", () => undefined);
  const headers: Record<string, unknown> = {};
  for (const event of ["response", "trailers"])
    stream.on(event, (more: object) => Object.assign(headers, more));
  const name = Buffer.from(probe.service);
  // A varint may be padded to two bytes, so this encoding fits all names of up to 16,383 bytes.
  const frame = Buffer.concat([
    Buffer.from([0, 0, 0, 0, 0, 0x0a, 0x80 | (name.length & 0x7f), name.length >> 7]),
    name,
  ]);
  frame.writeUInt32BE(frame.length - 5, 1);
  const reply = await readSome(stream.end(frame));
  const { "grpc-status": code = "none", "grpc-message": message = "" } = headers;
  if (code !== "0") throw new Error(`status ${String(code)} ${String(message)}`.trim());
  const serving = ["UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"][
    reply[5] === 0x08 ? (reply[6] ?? 0) : 0
  ];
  return { status: serving === "SERVING" ? "passing" : "critical", output: serving ?? "UNKNOWN" };
}

/** Sends a PING frame, and waits for its acknowledgement. */
export async function probePing(target: Target, attempt: Attempt): Promise<ProbeResult> {
  const session = await openSession(target, attempt);
  await new Promise<void>((resolve, reject) => {
    const ping = (): void => void session.ping((error) => (error ? reject(error) : resolve()));
    session.on("error", reject).on("close", () => reject(new Error("the connection was closed")));
    session.once("remoteSettings", ping);
  });
  return { status: "passing", output: "HTTP2 ping was successful" };
}

/** Speaks HTTP/2 on an open connection, until that is closed. */
export function startHttp2(socket: Socket, origin: string): ClientHttp2Session {
  return connect(origin, { createConnection: () => socket }).on("error", () => undefined);
}

async function openSession(
  { address, tls }: Target,
  attempt: Attempt,
): Promise<ClientHttp2Session> {
  const endpoint = splitAddress(address);
  const socket = await (tls
    ? openTls(endpoint, { ...tls, protocol: "h2" }, attempt)
    : openTcp(endpoint, attempt));
  return startHttp2(socket, `${tls ? "https" : "http"}://${address.replace(/^:/, "localhost:")}`);
}

async function readSome(stream: AsyncIterable<Buffer>): Promise<Buffer> {
  let bytes = Buffer.alloc(0);
  for await (const chunk of stream) {
    bytes = Buffer.concat([bytes, chunk]);
    if (bytes.length >= maxOutputBytes) break;
  }
  return bytes.subarray(0, maxOutputBytes);
}
