/** Runs an aggregator on from a fixture, in virtual time. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { FileSystem } from "@quorate/platform";
import { SimFileSystem } from "../../support/sim/index.ts";
import type { TransferredState } from "../../../packages/aggregator/src/storage/saved-state.ts";
import { readBatch, readInput } from "@quorate/samples";
import { decodeLabels, encodeLabels } from "../../../packages/samples/src/labels.ts";
import { decodeQueued, plainBody } from "../../../packages/aggregator/src/model/queued-request.ts";
import { RemoteWriteFlushBuilder } from "../../../packages/aggregator/src/storage/remote-write-flush-builder.ts";
import { createBed } from "../../../packages/aggregator/test/pipeline-bed.ts";
import { rulesOf } from "../../../packages/aggregator/test/aggregate/rules-of.ts";

/** When the processes that wrote the fixtures were killed, by their commits. */
export const killedAt = { bcf8506: 1_798_267_550_563, "6e51696a": 1_798_329_280_362 } as const;

/**
 * Starts from the directory, or from a replica's state if one is given, and takes one more sample
 * of some series.
 *
 * @returns All results, old and new, as sorted lines.
 */
export async function resume(
  fixture: string,
  killedMillis: number,
  state?: AsyncIterable<TransferredState>,
): Promise<string> {
  const files = new SimFileSystem();
  if (state === undefined) await copy(join(fixture, "aggregator"), files, "/data");
  const rules = rulesOf(readFileSync(join(fixture, "rules.yaml"), "utf8"));
  const { scheduler, settle, open, lead } = createBed({ rules, wallMillis: killedMillis });
  const log = await open(files);
  if (state !== undefined) await settle(log.replace(state));
  const leader = await lead(log);
  const input = { format: "prometheus-1", source: "", receivedMillis: killedMillis } as const;
  await settle(leader.write(readBatch({ ...input, bytes: nextSamples(killedMillis) })));
  for (let seconds = 0; seconds < 120; seconds++) await scheduler.advanceAndDrain(1_000);
  const lines: string[] = [];
  let series = "";
  const add = (millis: number, value: unknown): void =>
    void lines.push(`${series} ${millis} ${JSON.stringify(value)}`);
  for await (const { requests } of log.queue.all()) {
    for (const bytes of requests) {
      readInput(
        { ...input, bytes: plainBody(decodeQueued(bytes)) },
        {
          series: (key) =>
            (series = decodeLabels(key)
              .map(({ value }) => value)
              .join()),
          sample: add,
          histogram: (millis, { count, sum, positive, negative }) =>
            add(millis, [count, sum, positive.indexes, positive.counts, negative.counts]),
        },
      );
    }
  }
  leader.end();
  return `${lines.sort().join("\n")}\n`;
}

function nextSamples(killedMillis: number): Uint8Array {
  const builder = new RemoteWriteFlushBuilder({ windowMillis: 0, endMillis: 0 });
  const keyOf = (metric: string): string =>
    encodeLabels([
      { name: "__name__", value: metric },
      { name: "pod", value: "a" },
      { name: "zone", value: "east" },
    ]);
  builder.add(keyOf("requests_total"), killedMillis, 1_000);
  builder.add(keyOf("load"), killedMillis, 50);
  builder.add(keyOf("size"), killedMillis, {
    ...{ kind: "counter", hasReset: false, count: 400, sum: 900, schema: 0 },
    ...{ zeroThreshold: 0.001, zeroCount: 100, negative: { indexes: [0], counts: [100] } },
    positive: { indexes: [1, 3], counts: [100, 100] },
  });
  return builder.finish().requests[0] ?? new Uint8Array();
}

/** Copies a folder of the disk into a simulated one. */
export async function copy(from: string, files: FileSystem, to: string): Promise<void> {
  await files.makeDirectory(to);
  for (const entry of readdirSync(from, { withFileTypes: true })) {
    const source = join(from, entry.name);
    const target = `${to}/${entry.name}`;
    if (entry.isDirectory()) await copy(source, files, target);
    else {
      const handle = await files.open(target, "create-or-truncate");
      handle.writeSync([readFileSync(source)], 0);
      await handle.close();
    }
  }
}
