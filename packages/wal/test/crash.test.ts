import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom, SimCrashedError, SimFileSystem } from "../../../test/support/sim/index.ts";
import type { SimOperation } from "../../../test/support/sim/index.ts";
import { WalFailedError } from "../src/index.ts";
import { append, createDependencies, describe, entry, openOrCreate } from "./harness.ts";
import { runWorkload, type WorkloadResult } from "./workload.ts";

const steps = 40;

function createFiles(seed: bigint): SimFileSystem {
  return new SimFileSystem({ random: new SeededRandom(seed).split("disk") });
}

/** Runs the workload once without faults and returns how many file operations it took. */
async function countOperations(seed: bigint): Promise<number> {
  const files = createFiles(seed);
  const result = await runWorkload(files, seed, steps);
  assert.equal(result.error, undefined);
  assert.equal(result.acknowledged, result.states.length - 1);
  return files.operations;
}

/** The log must hold everything acknowledged, and otherwise a prefix of what was begun. */
async function checkRecovered(
  files: SimFileSystem,
  result: WorkloadResult,
  context: string,
): Promise<string> {
  const { wal, recovered } = await openOrCreate(createDependencies(files, 99n));
  const actual = describe(recovered);
  const allowed = result.states.slice(result.acknowledged);
  assert.ok(
    allowed.includes(actual),
    `${context}: recovered\n${actual}\nbut acknowledged was\n${allowed[0] ?? ""}`,
  );
  await wal.close();
  return actual;
}

test("a power cut at any file operation loses nothing that was acknowledged", async () => {
  for (const seed of [1n, 2n, 3n]) {
    const operations = await countOperations(seed);
    assert.ok(operations > 100, `only ${operations} operations`);
    // Each seed covers different operations.
    for (let at = Number(seed); at <= operations; at += 5) {
      const context = `seed ${seed}, operation ${at}`;
      const files = createFiles(seed * 100_000n + BigInt(at));
      const when = at % 2 === 0 ? "before" : "after";
      files.setFaultPolicy(({ sequence }) =>
        sequence === at ? { kind: "crash", when, damage: "random" } : undefined,
      );
      const result = await runWorkload(files, seed, steps);
      assert.ok(result.error !== undefined, context);

      // The power may fail again while the log is being repaired.
      const again = files.operations + 1 + (at % 12);
      files.setFaultPolicy(({ sequence }) =>
        sequence === again ? { kind: "crash", when, damage: "random" } : undefined,
      );
      await openOrCreate(createDependencies(files)).catch((error: unknown) => {
        if (!(error instanceof SimCrashedError)) throw error;
      });
      files.setFaultPolicy(undefined);
      const first = await checkRecovered(files, result, context);

      // What recovery has returned once must never disappear, and the log continues after it.
      files.crash("drop-all");
      assert.equal(await checkRecovered(files, result, context), first, context);
      await checkGoesOn(files, context);
    }
  }
});

/** What is appended to a recovered log survives the next power cut. */
async function checkGoesOn(files: SimFileSystem, context: string): Promise<void> {
  const { wal, recovered } = await openOrCreate(createDependencies(files, 5n));
  const last = recovered.entries.at(-1)?.index ?? recovered.snapshot?.index ?? 0;
  const term = (recovered.hardState?.term ?? 1) + 1;
  const added = Array.from({ length: 5 }, (_, i) => entry(last + 1 + i, term, "x".repeat(900)));
  for (const one of added) await append(wal, { entries: [one] });
  files.crash("drop-all");
  const reopened = await openOrCreate(createDependencies(files));
  const expected = { ...recovered, entries: [...recovered.entries, ...added] };
  assert.equal(describe(reopened.recovered), describe(expected), context);
}

test("after an I/O error at any file operation the log either fails for good or is complete", async () => {
  const seed = 21n;
  const operations = await countOperations(seed);
  let failed = 0;
  for (let at = 1; at <= operations; at += 3) {
    const errno = at % 2 === 0 ? "EIO" : "ENOSPC";
    const context = `${errno} at operation ${at}`;
    const files = createFiles(BigInt(at));
    let kind: SimOperation["kind"] | undefined;
    files.setFaultPolicy((operation) => {
      if (operation.sequence !== at) return undefined;
      ({ kind } = operation);
      const isTorn = operation.kind === "write" && at % 4 < 2;
      return isTorn ? { kind: "short-write", bytes: 9, errno } : { kind: "error", errno };
    });
    const result = await runWorkload(files, seed, steps);
    assert.ok(result.failures <= 1, context);
    if (result.failures === 1) failed++;
    if (result.error === undefined) {
      assert.equal(result.acknowledged, result.states.length - 1, context);
    } else if (result.failures === 1) {
      assert.ok(result.error instanceof WalFailedError, `${context}: ${String(result.error)}`);
    }
    if (errno === "EIO" && (kind === "datasync" || kind === "write")) {
      assert.ok(result.failures === 1 || result.error !== undefined, `${context}: ${kind}`);
    }

    // The process exits; the kernel still shows pages that never reached the disk.
    files.killProcess();
    const shown = await checkRecovered(files, result, context);
    files.crash("drop-all");
    assert.equal(await checkRecovered(files, result, context), shown, context);
  }
  assert.ok(failed > 10, `only ${failed} faults hit the log while it was open`);
});
