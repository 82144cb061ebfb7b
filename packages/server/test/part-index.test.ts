import assert from "node:assert/strict";
import { test } from "node:test";
import { catalogParts, encodeKeyValue } from "@quorate/api";
import { indexRow } from "../src/services/catalog/indexed-row.ts";
import { PartIndex, type RowChange } from "../src/services/catalog/part-index.ts";

const roots = { catalog: "/catalog/", registry: "/registry/" };

function put(path: string, value: object, root = roots.catalog) {
  const key = root + path;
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

test("a service's part has the node of a host for as long as an instance is registered there", () => {
  const index = new PartIndex(roots);
  const web = catalogParts.service("web");
  const changesOf = (...changes: readonly RowChange[]): readonly string[] =>
    index
      .apply(changes, new Set([web, catalogParts.node("host")]))
      .filter(({ part, puts }) => part === web || puts.some(({ isLink }) => isLink))
      .flatMap(({ puts, removals }) => [
        ...puts.map(({ key }) => `+${key}`),
        ...removals.map((key) => `-${key}`),
      ])
      .filter((line) => !line.includes("/registry/"));
  const register = (id: string, value: object) => put(`web/${id}`, value, roots.registry);
  const remove = (id: string) => ({ key: `/registry/web/${id}`, row: undefined });
  const [gained, lost] = [["+/catalog/nodes/host"], ["-/catalog/nodes/host"]];
  assert.deepEqual(changesOf(register("a", { address: "[::1]:80" })), []);
  assert.deepEqual(changesOf(put("nodes/host", { address: "::1" })), gained);
  assert.deepEqual(changesOf(register("b", { unavailable: { address: "Host:80" } })), []);
  assert.deepEqual(changesOf(remove("a")), []);
  assert.deepEqual(changesOf(remove("b")), lost);
  assert.deepEqual(changesOf(register("a", { address: "[::1]:80" })), gained);
  assert.deepEqual(changesOf(put("nodes/host", { address: "::2" })), lost);
});
