/** The work of an aggregator with `--rules-file`, when little or nothing arrives. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { compressSync, uncompressSync } from "snappy";
import { freePorts } from "../support/free-port.ts";
import { decodeSamples, encodeSamples } from "../support/traffic/write-request.ts";
import type { CountedPrograms, Work } from "./counted-programs.ts";
import { send } from "./set-up.ts";

const series = 1_000;
const windowMillis = 3_000;
const headers = { "content-encoding": "snappy", "content-type": "application/x-protobuf" };

export async function countAlone(programs: CountedPrograms): Promise<Record<string, Work>> {
  let results = 0;
  await using receiver = createServer({ keepAliveTimeout: 0 }, (incoming, response) => {
    void buffer(incoming).then((body) => {
      if (body.length > 0) results += decodeSamples(uncompressSync(body) as Buffer).length;
      programs.defer(() => response.writeHead(204).end());
    });
  });
  await once(receiver.listen(0, "127.0.0.1"), "listening");
  const rules = [{ match: "requests_total", interval: `${windowMillis / 1_000}s` }];
  writeFileSync(join(programs.directory, "rules.json"), JSON.stringify({ rules }));
  const url = `http://127.0.0.1:${(await freePorts(1))[0]}`;
  const aggregator = programs.start("quorate-aggregator", [
    ...["--rules-file=rules.json", "--data-dir=a", `--listen-url=${url}`, "--lateness=1s"],
    `--remote-write-url=http://127.0.0.1:${(receiver.address() as AddressInfo).port}`,
  ]);
  await programs.until(aggregator, /"serving"/);
  await programs.pass(windowMillis - (programs.nowMillis % windowMillis) + 500);
  const idle = await programs.count(windowMillis / 1_000, () => programs.pass(windowMillis));

  const scrape = async (): Promise<void> => {
    const samples = Array.from({ length: series }, (_, pod) => ({
      labels: { __name__: "requests_total", job: "checkout", pod: `checkout-${pod}` },
      atMillis: programs.nowMillis,
      value: programs.nowMillis % 3_600_000,
    }));
    const body = compressSync(encodeSamples(samples));
    await programs.finish(send("POST", `${url}/api/v1/write`, body, headers));
    await programs.pass(windowMillis);
  };
  for (let round = 0; round < 3; round++) await scrape();
  results = 0;
  const downsampled = await programs.count(series, scrape);
  assert.equal(results, series, "results at the receiver");
  receiver.closeAllConnections();
  return {
    "an idle second of an aggregator": idle,
    "a sample with a result of its own": downsampled,
  };
}
