import assert from "node:assert/strict";
import { test } from "node:test";
import { catalogParts, encodeKeyValue } from "@quorate/api";
import { indexRow } from "../src/services/catalog/indexed-row.ts";
import { PartIndex } from "../src/services/catalog/part-index.ts";

const roots = { catalog: "/catalog/", registry: "/registry/" };

function put(path: string, value: object) {
  const key = roots.catalog + path;
  const bytes = Buffer.from(JSON.stringify(value));
  return { key, row: indexRow(roots, encodeKeyValue({ key: Buffer.from(key), value: bytes })) };
}

test("a change of one check costs no work for the other services of its node", (t) => {
  const index = new PartIndex(roots);
  const all = { has: () => true };
  const names = ["web", "db", "cache"];
  index.apply(
    names.map((id) => put(`services/${id}/host/${id}`, { checks: [{ id }] })),
    all,
  );
  const { mock } = t.mock.method(index, "pieceOf");
  const deltas = index.apply([put("states/host/db", { status: "passing" })], all);
  const db = catalogParts.service("db");
  assert.deepEqual(new Set(mock.calls.map((call) => call.arguments[0])), new Set([db]));
  assert.deepEqual(
    deltas.map(({ part }) => part),
    [catalogParts.whole, catalogParts.node("host"), db],
  );
});
