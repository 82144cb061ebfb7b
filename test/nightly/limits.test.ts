/** A member with a small heap refuses what is past a limit at once, and serves others meanwhile. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:http2";
import { test } from "node:test";
import { services } from "@quorate/api";
import WebSocket from "ws";
import { ClusterProcesses } from "../support/cluster-processes.ts";

const maxMillis = 1_000;
const deepList = `{"key":${"[".repeat(900_000)}${"]".repeat(900_000)}}`;
const operations = (count: number): string => `{"success":[${"{},".repeat(count)}{}]}`;

/** A transaction in a transaction in a transaction, as protobuf. */
function deepTxn(levels: number): Buffer {
  const bytes = Buffer.alloc(levels * 8);
  for (let at = 0; at < bytes.length; at += 4) {
    const length = bytes.length - at - 4;
    bytes.set([at % 8 === 0 ? 18 : 34, length | 0x80, (length >> 7) | 0x80, length >> 14], at);
  }
  return bytes;
}

/** Each sends one request and returns what the member says. */
function refusals(endpoint: string): readonly (readonly [() => Promise<string>, RegExp])[] {
  const http = (method: string, path: string, body: string) => async (): Promise<string> =>
    await (await fetch(`http://${endpoint}${path}`, { method, body })).text();
  const webSocket = (body: string) => async (): Promise<string> => {
    const socket = new WebSocket(`ws://${endpoint}/v3/kv/txn`);
    await once(socket, "open");
    socket.send(body);
    return String((await once(socket, "message"))[0]);
  };
  const grpc = (message: Buffer) => async (): Promise<string> => {
    const session = connect(`http://${endpoint}`);
    const headers = { ":method": "POST", "content-type": "application/grpc", te: "trailers" };
    const stream = session.request({ ...headers, ":path": services.kv.txn.path });
    const head = Buffer.alloc(5);
    head.writeUInt32BE(message.length, 1);
    stream.end(Buffer.concat([head, message]));
    const [response] = (await once(stream, "response")) as [Record<string, string>];
    session.destroy();
    return decodeURIComponent(response["grpc-message"] ?? "");
  };
  return [
    [http("POST", "/v3/kv/range", deepList), /more than 128 levels/],
    [http("POST", "/v3/kv/txn", operations(1_300_000)), /more than 131072 fields/],
    [http("POST", "/v3/kv/txn", operations(65_000)), /too many operations/],
    [http("POST", "/v3/kv/put", `{"lease":${"1".repeat(4_000_000)}.5}`), /expected an integer/],
    [http("POST", "/v3/kv/put", `{"key":"${"A".repeat(5_000_000)}"}`), /longer than 4194304/],
    [webSocket(deepList), /more than 128 levels/],
    [webSocket(operations(1_300_000)), /more than 131072 fields/],
    [grpc(Buffer.alloc(2_000_000, Buffer.of(18, 0))), /too many operations/],
    [grpc(deepTxn(200_000)), /too many operations/],
    [http("PUT", `/v2/keys${"/a".repeat(7_000)}`, "value=1"), /more than 64 levels/],
    [http("PUT", "/v2/keys/a", `value=${"x".repeat(5_000_000)}`), /--max-request-bytes/],
    [http("PUT", "/v2/keys/a", "a&".repeat(2_000_000)), /more than 1000 fields/],
    [http("PUT", "/v2/auth/roles/a", deepList), /larger than 262144 bytes/],
    [http("POST", "/v3/kv/range", '{"key":"AA==","range_end":"AA=="}'), /too large for JSON/],
  ];
}

test("with a heap of 512 MiB, each refusal takes less than a second and others are served", async (context) => {
  const environment = { NODE_OPTIONS: "--max-old-space-size=512" };
  await using cluster = await ClusterProcesses.start(1, { environment });
  const { endpoint } = cluster.member(0);
  const put = async (key: string, value: string): Promise<number> => {
    const began = performance.now();
    const body = JSON.stringify({ key: btoa(key), value });
    const response = await fetch(`http://${endpoint}/v3/kv/put`, { method: "POST", body });
    assert.equal(response.status, 200, await response.text());
    return performance.now() - began;
  };
  // A response may take half of the heap. In Node 24 that has 192 MiB more, for new objects.
  for (let index = 0; index < 90; index += 1) await put(`large/${index}`, "A".repeat(1_400_000));
  for (const [send, expected] of refusals(endpoint)) {
    const began = performance.now();
    const refusal = { text: "", millis: 0 };
    const refused = send().then((text) =>
      Object.assign(refusal, { text, millis: performance.now() - began }),
    );
    let slowest = 0;
    while (refusal.millis === 0) slowest = Math.max(slowest, await put("other", ""));
    await refused;
    const times = `${expected.source}: ${refusal.millis.toFixed(0)} ms, others ${slowest.toFixed(0)} ms`;
    context.diagnostic(times);
    assert.match(refusal.text, expected);
    assert.ok(Math.max(refusal.millis, slowest) < maxMillis, times);
  }
});
