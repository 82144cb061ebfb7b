/**
 * Keeps 20,000 reads of a large prefix open on one connection, without a deadline, and discards the
 * responses.
 */
import { readFileSync } from "node:fs";
import { connect } from "node:http2";
import { setTimeout as pause } from "node:timers/promises";
import { encodeRangeRequest, services } from "@quorate/api";
import { op } from "@quorate/client";
import { connectAsEtcdctl } from "./own-client.ts";

const client = connectAsEtcdctl();
for (let hundred = 0; hundred < 50; hundred += 1) {
  const put = (_: unknown, at: number) => op.put(`guest/big/${hundred}/${at}`, "x".repeat(300));
  await client
    .txn()
    .then(...Array.from({ length: 100 }, put))
    .commit();
}
client.close();

const [endpoint = ""] = process.env["ETCDCTL_ENDPOINTS"]?.split(",") ?? [];
const [ca, cert, key] = ["CACERT", "CERT", "KEY"].map((name) =>
  readFileSync(process.env[`ETCDCTL_${name}`] ?? ""),
);
const limits = { maxSessionMemory: 2_000, peerMaxConcurrentStreams: 100_000 };
const session = connect(endpoint, { ca, cert, key, ...limits });
const headers = {
  ":method": "POST",
  ":path": services.kv.range.path,
  "content-type": "application/grpc",
};

async function keepReading(): Promise<never> {
  for (; ; await pause(200)) {
    // Each end is another, so that no read can share the result of an earlier one.
    const range = {
      key: Buffer.from("guest/big/"),
      rangeEnd: Buffer.from(`guest/big0${Math.random()}`),
    };
    const message = encodeRangeRequest(range);
    const frame = Buffer.concat([Buffer.from([0, 0, 0, 0, message.length]), message]);
    await new Promise((resolve) =>
      session.request(headers).on("error", resolve).on("close", resolve).resume().end(frame),
    );
  }
}

for (let count = 0; count < 20_000; count += 1) void keepReading();
