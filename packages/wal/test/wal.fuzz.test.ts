/** Opens logs with random damage. */
import assert from "node:assert/strict";
import { fc } from "../../../test/support/property.ts";
import { SeededRandom, type SimFileSystem } from "../../../test/support/sim/index.ts";
import { damage, fuzz, fuzzDamage, type Damage } from "../../../test/support/fuzz.ts";
import { WalError } from "../src/index.ts";
import { decodeSegmentHead } from "../src/payloads.ts";
import {
  readRecord,
  recordHeaderBytes,
  writeRecordHeader,
  type ScannedRecord,
} from "../src/record.ts";
import { createClosedLog, tryOpen } from "./harness.ts";
import { inspectSegment } from "./inspect-segment.ts";

const log = await createClosedLog();

async function overwrite(files: SimFileSystem, path: string, bytes: Uint8Array): Promise<void> {
  const file = await files.open(path, "create-or-truncate");
  file.writeSync([bytes], 0);
  await file.datasync();
  await file.close();
}

const flip = fuzzDamage.filter(({ kind }) => kind === "flip");
const wounds = fc.record({
  segment: fc.nat(2),
  damages: fc.oneof(
    fc.array(fuzzDamage, { minLength: 1, maxLength: 4 }),
    flip.map((one) => [one]),
  ),
});

fuzz("a damaged log is a typed error or what it was", { inputs: wounds, runs: 150 }, (wound) =>
  checkWound(wound),
);

async function checkWound(wound: {
  readonly segment: number;
  readonly damages: readonly Damage[];
}): Promise<void> {
  const files = log.files.clone(new SeededRandom(1n));
  const path = log.paths[wound.segment] ?? "";
  const before = files.contents(path);
  let bytes: Uint8Array = before;
  for (const each of wound.damages) bytes = damage(bytes, each);
  await overwrite(files, path, bytes);
  const outcome = await tryOpen(files);
  if (outcome instanceof WalError) return;
  if (path !== log.paths.at(-1)) assert.equal(outcome, log.state, "before the last segment");
  // Only the end of the last segment may be missing, if it looks torn; never anything before it.
  const found = entryLines(outcome);
  const wanted = entryLines(log.state);
  assert.deepEqual(found, wanted.slice(0, found.length));
  const isWhole = Buffer.compare(bytes.subarray(0, before.length), before) === 0;
  // A torn write does not flip a single bit, so that is found, unless nothing was written there.
  const isOneFlip = wound.damages.length === 1 && wound.damages[0]?.kind === "flip";
  if (isWhole || isOneFlip) assert.equal(outcome, log.state);
  // The log can be continued, and the recovered entries are still there when it is opened again.
  assert.equal(await tryOpen(files), outcome);
}

function entryLines(state: string): readonly string[] {
  return state.split("\n").filter((line) => /^\d+\/\d+ /.test(line));
}

fuzz(
  "a record that lies and has the right checksum is refused or read",
  { inputs: fc.tuple(fc.nat(7), fc.array(fuzzDamage, { maxLength: 3 })), runs: 80 },
  async ([number, damages]) => {
    const files = log.files.clone(new SeededRandom(1n));
    const path = log.paths.at(-1) ?? "";
    const bytes = files.contents(path);
    const records: ScannedRecord[] = [];
    for (let salt = 0, at = 0; ;) {
      const record = readRecord(bytes, at, salt);
      if ("kind" in record) break;
      if (at === 0) salt = decodeSegmentHead(record.payload).salt;
      records.push(record);
      at = record.end;
    }
    const chosen = records[number % records.length];
    const head = records[0];
    assert.ok(chosen !== undefined && head !== undefined);
    let payload: Uint8Array = chosen.payload;
    for (const each of damages) payload = damage(payload, each);
    const { type, offset, previousCrc, syncedBytes } = chosen;
    const salt = offset === 0 ? 0 : decodeSegmentHead(head.payload).salt;
    const header = new DataView(new ArrayBuffer(recordHeaderBytes));
    writeRecordHeader(header, type, [payload], { salt, previousCrc, syncedBytes, offset });
    const lie = [bytes.subarray(0, offset), new Uint8Array(header.buffer), payload];
    await overwrite(files, path, Buffer.concat([...lie, new Uint8Array(4096)]));
    const outcome = await tryOpen(files.clone(new SeededRandom(1n)));
    if (damages.length === 0) assert.ok(!(outcome instanceof WalError), String(outcome));
    await inspectSegment(files, path).catch((error: unknown) => {
      assert.ok(error instanceof WalError, String(error));
    });
  },
);
