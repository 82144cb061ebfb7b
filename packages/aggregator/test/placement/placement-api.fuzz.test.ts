import assert from "node:assert/strict";
import { fuzz } from "../../../../test/support/fuzz.ts";
import { growsLinearly } from "../../../../test/support/growth.ts";
import { fc } from "../../../../test/support/property.ts";
import { instances, start } from "./api.ts";

const init = { instances: instances("a", "b"), num_shards: 2, replication_factor: 1 };

/**
 * Posts a body to an API that has a placement, and asserts that there is no 5xx and no huge error
 * text.
 */
async function send(path: string, body: (placement: unknown) => unknown): Promise<void> {
  const ask = start(8 * 2 ** 20);
  const { placement } = (await ask("POST /init", init)).body;
  if (path === "/init") await ask("DELETE ");
  const { status, body: said } = await ask(`POST ${path}`, body(placement), { "dry-run": "true" });
  assert.ok(
    status < 500 && (said.error ?? "").length < 20_000,
    `${status} ${said.error?.slice(0, 200)}`,
  );
}

const bodies: Readonly<Record<string, (placement: unknown) => object>> = {
  "/init": () => init,
  "": () => ({ instances: [{ id: "c", isolation_group: "c", hostname: "c", port: 1 }] }),
  "/remove": () => ({ instanceIds: ["a"] }),
  "/replace": () => ({ leavingInstanceIDs: ["a"], candidates: instances("c") }),
  "/set": (placement) => ({ placement, version: 1 }),
};
const wrong = fc.oneof(
  fc.jsonValue({ maxDepth: 2 }),
  fc.constantFrom({ toString: 1 }, -1, 2 ** 53, "1e400"),
);
const inputs = fc.tuple(fc.constantFrom(...Object.entries(bodies)), fc.nat(60), wrong);

fuzz(
  "any value in any field of a body is accepted or rejected, and never causes a 5xx",
  { inputs, runs: 100 },
  async ([[path, body], place, value]) => {
    await send(path, (placement) => {
      let at = path === "/set" ? place : place % 12;
      return JSON.stringify(body(placement), (_name, each: unknown) => (at-- === 0 ? value : each));
    });
  },
);

const many = <Each>(count: number, make: (at: number) => Each): Each[] =>
  Array.from({ length: count }, (_, at) => make(at));
const setOf = (placed: readonly object[]): readonly [string, unknown] => [
  "/set",
  { placement: { numShards: 16_384, replicaFactor: 1, instances: placed } },
];
const instance = (id: string, shards: readonly object[]): object => ({
  id,
  endpoint: "a:1",
  isolationGroup: "a",
  shardSetId: 1,
  shards,
});

growsLinearly<readonly [string, unknown]>("bodies take linear time and memory", {
  shapes: {
    nesting: (size) => ["/set", "[".repeat(size)],
    "empty instances": (size) => ["", { instances: many(size / 3, () => ({})) }],
    "many instances": (size) => [
      "/init",
      { ...init, num_shards: 16_384, instances: instances(...many(size / 256, String)) },
    ],
    "replicas in one group": (size) =>
      setOf(many(size / 256, (id) => instance(`i${id}`, [{ id }]))),
    "a long id with wrong shards": (size) =>
      setOf([
        instance(
          "a".repeat(size / 2),
          many(size / 20, () => ({ id: -1 })),
        ),
      ]),
    "different cutovers": (size) =>
      setOf([
        instance(
          "a",
          many(size / 40, (id) => ({ id, cutoverNanos: id * 1e6 })),
        ),
      ]),
  },
  read: ([path, body]) => send(path, () => body),
  isRefusal: () => false,
  size: 2 ** 18,
});
