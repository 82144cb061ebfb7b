import assert from "node:assert/strict";
import { encodeLabels } from "@quorate/samples";
import * as fc from "fast-check";
import { fuzz } from "../../../../test/support/fuzz.ts";
import { SeriesIndex } from "../../src/series/series-index.ts";
import { SeriesRef } from "../../src/series/series-ref.ts";

/** Restores a snapshot, of which nothing was read before another series was added. */
function copyOf(index: SeriesIndex): SeriesIndex {
  const image = index.image();
  const later = SeriesRef.of(encodeLabels([{ name: "later", value: "series" }]), "");
  index.find(later);
  index.add(later);
  const read = ({ arena, places }: typeof image.rows) => {
    const blocks = Array.from(places.blocks, (block) => block.slice());
    const bytes = Uint8Array.from(Buffer.concat(blocks));
    return { arena: arena.slice(), places: new Int32Array(bytes.buffer) };
  };
  return new SeriesIndex({ labels: read(image.labels), rows: read(image.rows) });
}

const value = fc.oneof(
  fc.nat(30).map(String),
  fc.constantFrom("ü", "x".repeat(200), "y".repeat(20_000)),
);
const change = fc.tuple(value, value, fc.constantFrom("", "shop"), fc.nat(50));

fuzz(
  "SeriesIndex maps series to rows correctly across removals and snapshots",
  { inputs: fc.array(change, { minLength: 200, maxLength: 600 }), runs: 20 },
  (changes) => {
    let index = new SeriesIndex();
    const rows = new Map<string, number>();
    for (const [job, pod, tenant, choice] of changes) {
      const key = encodeLabels([
        { name: "job", value: job },
        { name: "pod", value: pod },
      ]);
      const series = SeriesRef.of(key, tenant);
      assert.equal(index.find(series), rows.get(tenant + key) ?? -1);
      if (!rows.has(tenant + key)) rows.set(tenant + key, index.add(series));
      const [id, row] = [...rows][choice] ?? ["", undefined];
      if (choice === 0) index = copyOf(index);
      if (row === undefined) continue;
      const read = index.read(row);
      assert.equal(read.tenant + read.key(), id);
      if (choice % 2 === 1 && rows.delete(id)) index.remove(row);
      assert.equal(index.size, rows.size);
    }
  },
);
