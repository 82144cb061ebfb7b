/**
 * `npm run scenario -- bad-day`: prints the plan, builds what it needs, and plays it in namespaces of its own.
 *
 * The day runs as the first process of new PID, mount and network namespaces. So two runs share no
 * address, no packet can leave, and the kernel removes all processes, disks and devices at its end.
 */
import { spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { describePlan, drawPlan, type PlanOptions, scenarios } from "./plan.ts";
import { prepare, unshareArguments } from "./prepare.ts";

const usage = `Usage: npm run scenario -- bad-day [flags]

  --seed N          repeats a plan (default: a new seed)
  --scenario NAME   ${Object.keys(scenarios).join(", ")} (default: everything)
  --only LIST       plays only the steps with these troubles, by their names in the plan
  --plan            prints the plan and ends
  --keep            keeps records and logs of a run that passes`;

try {
  const { values } = parseArgs({
    options: {
      seed: { type: "string", default: String(randomInt(1_000_000)) },
      scenario: { type: "string", default: "everything" },
      only: { type: "string" },
      plan: { type: "boolean" },
      keep: { type: "boolean", default: false },
      help: { type: "boolean" },
    },
  });
  const { seed, scenario, only, keep } = values;
  const options: PlanOptions = { seed, scenario, only: only?.split(",") };
  const plan = drawPlan(options);
  console.log(values.help ? usage : describePlan(plan));
  if (!values.help && !values.plan) {
    await prepare(plan);
    const play = [join(import.meta.dirname, "play.ts"), JSON.stringify({ ...options, keep })];
    // The day ends when its input closes, however this process ends.
    const day = spawn("unshare", [...unshareArguments, process.execPath, ...play], {
      stdio: ["pipe", "inherit", "inherit"],
      detached: true,
    });
    const [code] = (await once(day, "exit")) as [number | null];
    process.exitCode = code ?? 1;
  }
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 2;
}
