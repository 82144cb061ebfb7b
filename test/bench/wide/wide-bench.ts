/** The wide benchmark: each feature through each interface, beside a peer or a floor. */
import { mkdir, writeFile } from "node:fs/promises";
import { loadavg } from "node:os";
import { dirname } from "node:path";
import type { BenchOptions } from "../options.ts";
import { digits } from "../table.ts";
import { adviceStages } from "./advice-rows.ts";
import { commandStages } from "./command-rows.ts";
import { consoleStages } from "./console-rows.ts";
import { inputStages } from "./input-rows.ts";
import { libraryStages } from "./library-rows.ts";
import { programStages } from "./program-rows.ts";
import { receiverStages } from "./receiver-rows.ts";
import { ruleStages } from "./rule-rows.ts";
import { consulStages } from "./consul-rows.ts";
import { measureStage, type Outcome } from "./measure.ts";
import { programsFolder } from "./programs.ts";
import { inLanes, type Stage } from "./stage.ts";
import { storeStages } from "./store-rows.ts";
import { tableOf, verdictOf, worstFirst } from "./verdict.ts";

/** All stages. Those that wait longest come first, so that the others fit in beside them. */
export const stages: readonly Stage[] = [
  ...ruleStages,
  ...programStages,
  ...storeStages,
  ...consulStages,
  ...libraryStages,
  ...commandStages,
  ...consoleStages,
  ...inputStages,
  ...receiverStages,
  ...adviceStages,
];

/** How many stages wait for the real clock side by side. With more, samples come late on two cores. */
const pacedLanes = Number(process.env["WIDE_LANES"] ?? 4);

/** Prints the table and writes the JSON. @returns Whether all rows could be measured. */
export async function measureWide(options: BenchOptions, jsonPath: string): Promise<boolean> {
  const { rows: parts, seed, isQuick } = options;
  const plan = { seed, isQuick, seconds: options.scale.seconds / 10 };
  const chosenOf = ({ rows }: Stage) =>
    rows.filter(({ name }) => parts.length === 0 || parts.some((part) => name.includes(part)));
  const chosen = stages.filter((stage) => chosenOf(stage).length > 0);
  if (chosen.length === 0) throw new Error("Cannot measure: no row has that name, see --list");

  const begun = new Date().toISOString();
  const outcomes: Outcome[] = [];
  const runs = chosen.flatMap((stage) =>
    (isQuick ? [stage.size] : [stage.size, 10 * stage.size]).map((size) => ({ stage, size })),
  );
  for (const isPaced of [false, true]) {
    const own = runs.filter(({ stage }) => stage.isPaced === isPaced);
    await inLanes(own, isPaced ? pacedLanes : 1, async ({ stage, size }) => {
      const names = chosenOf(stage).map(({ name }) => name);
      for await (const outcome of measureStage(stage, names, size, plan)) {
        outcomes.push(outcome);
        process.stderr.write(`${progressOf(outcome)}\n`);
      }
    });
  }

  const rows = worstFirst(
    chosen.flatMap(chosenOf).map((row) =>
      verdictOf(
        row,
        outcomes.filter(({ name }) => name === row.name),
      ),
    ),
  );
  process.stdout.write(`seed ${seed}\n\n${tableOf(rows)}\n`);
  const report = { begun, programs: programsFolder, ...plan, load: loadavg(), rows };
  await mkdir(dirname(jsonPath), { recursive: true });
  await writeFile(jsonPath, `${JSON.stringify(report, null, 1)}\n`);
  process.stderr.write(`written: ${jsonPath}\n`);
  return rows.every(({ misses }) => !misses.includes("failed"));
}

function progressOf(outcome: Outcome): string {
  const title = `${Math.round(process.uptime())} s: ${outcome.name} at ${outcome.size}`;
  if ("failure" in outcome) return `${title} has failed: ${outcome.failure.slice(0, 800)}`;
  return `${title}: ${digits(outcome.ours.micros)} us, beside ${digits(outcome.theirs.micros)}`;
}
