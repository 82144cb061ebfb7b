import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import type { Mutant } from "./mutant.ts";

test("every planted bug has its one place in the source", async () => {
  const lists = readdirSync(import.meta.dirname).filter((name) => name.endsWith("-mutants.ts"));
  const modules = (await Promise.all(lists.map((name) => import(`./${name}`)))) as Record<
    string,
    Mutant[]
  >[];
  const all = modules.flatMap((each) => Object.values(each).flat());
  const lost = all.filter(({ file, find }) => {
    return (
      readFileSync(new URL(`../../../${file}`, import.meta.url), "utf8").split(find).length !== 2
    );
  });
  assert.ok(all.length > 100);
  assert.deepEqual(
    lost.map(({ name }) => name),
    [],
  );
});
