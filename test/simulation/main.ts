/**
 * `npm run sim`: plays whole clusters on virtual time, each from a seed that decides everything.
 */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { drawPlan } from "./plan/draw-plan.ts";
import { focuses } from "./plan/focus.ts";
import type { Plan } from "./plan/plan.ts";
import { replay, shrinkAndReplay } from "./replay.ts";
import { runSeeds } from "./run-seeds.ts";

const help = `usage: npm run sim -- [options]

Many seeds:
  --seconds N    fresh seeds for N seconds; default: 60
  --seeds N      N seeds instead of a time
  --first S      the first seed; default: drawn, and printed
  --workers N    processes; default: number of cores

One plan:
  --seed S       replay one seed and tell its story
  --plan FILE    replay a plan that was kept as JSON
  --shrink       look for the smallest plan that fails alike, and keep it as sim-SEED.json

  --focus THEME  the theme of plans that seeds draw: ${focuses.join(", ")}

Exit code: 0 when every promise held, 1 when one was broken, 2 for an option that cannot be used.
`;

const text = { type: "string" } as const;
const flag = { type: "boolean", default: false } as const;

process.exitCode = await main();

async function main(): Promise<number> {
  const options = {
    seconds: text,
    seeds: text,
    first: text,
    workers: text,
    seed: text,
    plan: text,
  };
  try {
    const { values } = parseArgs({
      options: { ...options, focus: text, shrink: flag, help: flag },
    });
    const focus = focuses.find((each) => each === values.focus);
    if (focus === undefined && values.focus !== undefined)
      throw new Error(`no theme is called ${values.focus}`);
    if (values.help) {
      process.stdout.write(help);
      return 0;
    }
    const plan =
      values.plan !== undefined
        ? toPlan(JSON.parse(readFileSync(values.plan, "utf8")))
        : values.seed !== undefined && drawPlan(toWhole("seed", values.seed), focus);
    if (plan) return await (values.shrink ? shrinkAndReplay(plan) : replay(plan));
    return await runSeeds({
      // Small enough to be typed.
      first: toWhole("first", values.first ?? `${randomBytes(4).readUInt32BE() * 1_000_000}`),
      seeds: Number(toWhole("seeds", values.seeds ?? "1000000000")),
      seconds:
        values.seeds === undefined ? Number(toWhole("seconds", values.seconds ?? "60")) : Infinity,
      workers: Number(toWhole("workers", values.workers ?? `${availableParallelism()}`)),
      focus,
    });
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    console.error(`Cannot do that: ${reason}; --help shows what there is`);
    return 2;
  }
}

function toWhole(option: string, value: string): bigint {
  if (!/^\d+$/.test(value)) throw new Error(`--${option} ${value} is not a whole number`);
  return BigInt(value);
}

/** What a file holds was written by this program. */
function toPlan(json: unknown): Plan {
  return json as Plan;
}
