/** The guard against slowdowns: see "Counted work" in `test/bench/README.md`. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { countAdvice } from "./advice-work.ts";
import { countAgent } from "./agent-work.ts";
import { countAggregator, countFeeders } from "./aggregator-work.ts";
import { countAlone } from "./alone-work.ts";
import { countCatalog } from "./catalog-work.ts";
import { CountedPrograms, type Work } from "./counted-programs.ts";
import { countInputs } from "./input-work.ts";
import { countKeys } from "./keys-work.ts";
import { countCluster, countMember } from "./store-work.ts";
import { changeOf, riseOf, summaryOf } from "./verdict.ts";

const major = Number.parseInt(process.versions.node);
const path = join(import.meta.dirname, "counts", `node-${major}.json`);
const rewrites = process.env["REWRITE"] === "1";
const command = "REWRITE=1 npm test -- work";
const skip = !rewrites && !existsSync(path) && `no counts for Node ${major}; ${command} makes them`;

test("no operation takes over 3 % more work than its count on file", { skip }, async () => {
  const parts = [
    countMember,
    countCluster,
    countAgent,
    countCatalog,
    countKeys,
    countAggregator,
    countFeeders,
    countAlone,
    countInputs,
    countAdvice,
  ].map(async (count) => {
    await using programs = new CountedPrograms();
    return Object.entries(await count(programs));
  });
  await Promise.allSettled(parts);
  const counted = (await Promise.all(parts)).flat();
  if (rewrites) {
    const summaries = Object.fromEntries(counted.map(([name, work]) => [name, summaryOf(work)]));
    writeFileSync(path, `${JSON.stringify(summaries, undefined, 2)}\n`);
  }

  const file = JSON.parse(readFileSync(path, "utf8")) as Record<string, Work>;
  const rises = counted.flatMap(([name, work]) => {
    const kept = file[name] ?? assert.fail(`No count for ${name}: run ${command}`);
    console.log(`${name}: ${changeOf(kept, work)}`);
    assert.ok(work.total > 0, `Nothing was counted for ${name}`);
    const rise = riseOf(kept, work);
    return rise === undefined ? [] : `The work for ${name} rose ${rise}`;
  });
  const advice = `If you mean it, run ${command}, and say why in the commit.`;
  if (rises.length > 0) assert.fail([...rises, advice].join("\n"));
});
