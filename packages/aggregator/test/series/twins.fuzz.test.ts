import assert from "node:assert/strict";
import { encodeLabels } from "@quorate/samples";
import * as fc from "fast-check";
import { fuzz } from "../../../../test/support/fuzz.ts";
import { absent } from "../../src/series/interner.ts";
import { SeriesIndex } from "../../src/series/series-index.ts";
import { SeriesRef } from "../../src/series/series-ref.ts";

const change = fc.record({
  pod: fc.nat(40),
  tenant: fc.constantFrom("", "shop"),
  label: fc.constantFrom("__replica__", "prometheus_replica", "prometheus_replicb"),
  value: fc.constantFrom("a", "b", "c"),
  leads: fc.boolean(),
});

fuzz(
  "rows are twins if only their replica labels differ, and at most one of them leads",
  { inputs: fc.array(change, { minLength: 300, maxLength: 600 }), runs: 20 },
  (changes) => {
    const index = new SeriesIndex();
    const { twins } = index;
    const groups = new Map<string, { readonly rows: Set<number>; leader: number }>();
    for (const { pod, tenant, label, value, leads } of changes) {
      const labels = [
        { name: label, value },
        { name: "target", value: String(pod) },
      ];
      const series = SeriesRef.of(encodeLabels(labels), tenant);
      const name = [pod, tenant, label.endsWith("b") ? value : ""].join();
      const group = groups.get(name) ?? { rows: new Set(), leader: absent };
      groups.set(name, group);
      const row = index.find(series);
      if (row === absent) {
        const added = index.add(series);
        if (group.rows.add(added).size === 1) group.leader = added;
      } else if (leads && twins.standsBy(row)) twins.lead((group.leader = row));
      else {
        index.remove(row);
        group.rows.delete(row);
        if (group.leader === row) group.leader = absent;
      }
    }
    for (const { rows, leader } of groups.values()) {
      for (const row of rows) {
        const ring = new Set<number>();
        for (let at = row; !ring.has(at); at = twins.next(at)) ring.add(at);
        assert.deepEqual(ring, rows);
        assert.equal(twins.standsBy(row) ? twins.leaderOf(row) : row, leader);
      }
    }
  },
);
