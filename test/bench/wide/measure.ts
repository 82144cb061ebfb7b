/** Measures the rows of a stage on both sides, at one size. */
import assert from "node:assert/strict";
import { within } from "../../support/deadline.ts";
import { SeededRandom } from "../../support/sim/index.ts";
import { type Running, type Stage, times, type Work } from "./stage.ts";

/** What one side has used for a row. */
export interface Cost {
  /** Processor time for one unit. */
  readonly micros: number;
  readonly units: number;
  readonly peakBytes: number;
}

/** A row at one size. */
export type Outcome = { readonly name: string; readonly size: number } & (
  | { readonly ours: Cost; readonly theirs: Cost }
  | { readonly failure: string }
);

/** How the rows are measured. */
export interface Plan {
  readonly seed: number;
  readonly isQuick: boolean;
  /** The processor time of a measurement, that of its load included. */
  readonly seconds: number;
}

const rowMillis = 300_000;
/**
 * The length of a warm-up, in measurements. V8 needs long to compile what runs often, most of all
 * in a new process, while the peers come compiled.
 */
const warmUps = { first: 16, later: 3, peer: 0.5 };

/** Yields an outcome for each of the names. A row that fails does not stop the next. */
export async function* measureStage(
  stage: Stage,
  names: readonly string[],
  size: number,
  plan: Plan,
): AsyncGenerator<Outcome> {
  await using stack = new AsyncDisposableStack();
  const starts = [true, false].map((isOurs) => {
    const random = new SeededRandom(BigInt(plan.seed));
    return stage.start({ isOurs, size, random, isQuick: plan.isQuick }, stack);
  });
  await Promise.allSettled(starts);
  for (const name of names) {
    const side = async (at: number, warmUp: number): Promise<Cost> => {
      const prepare = (await starts[at]) ?? assert.fail();
      return await measure(await prepare(name), warmUp * plan.seconds, plan.seconds);
    };
    const both = async (): Promise<Outcome> => {
      const first = side(0, name === names[0] && !plan.isQuick ? warmUps.first : warmUps.later);
      if (!stage.isPaced) await first;
      const [ours, theirs] = await Promise.all([first, side(1, warmUps.peer)]);
      return { name, size, ours, theirs };
    };
    yield await within(rowMillis, name, both()).catch((error: unknown) => {
      return { name, size, failure: error instanceof Error ? error.message : String(error) };
    });
  }
}

async function measure(work: Work & Running, warmSeconds: number, seconds: number): Promise<Cost> {
  const { meter } = work;
  let steps = 0;
  let units = 0;
  let unmeasuredSeconds = 0;

  const step = async (lane: number): Promise<void> => {
    const at = steps++;
    if (work.before !== undefined) {
      const begin = await meter.seconds();
      await work.before(at);
      unmeasuredSeconds += (await meter.seconds()) - begin;
    }
    const done = await work.step(at, lane);
    units += done;
  };

  /** The budget is processor time, so that a busy machine does as many steps as a quiet one. */
  const repeat = async (budgetSeconds: number, count: number | undefined): Promise<void> => {
    const spent = async (): Promise<number> => (await meter.seconds()) + ownSeconds();
    const end = (await spent()) + budgetSeconds;
    const lastStep = steps + (count ?? Infinity);
    let isOver = false;
    let nextLookMillis = 0;
    await Promise.all(
      times(work.lanes ?? 1, async (lane) => {
        while (!isOver && steps < lastStep) {
          await step(lane).catch((error: unknown) => {
            isOver = true;
            throw error;
          });
          if (count !== undefined || performance.now() < nextLookMillis) continue;
          nextLookMillis = performance.now() + 40;
          if ((await spent()) >= end) isOver = true;
        }
      }),
    );
    await work.settle?.(units);
  };

  await repeat(warmSeconds, work.steps?.warm);
  await meter.forgetPeak();
  const warmUnits = units;
  const begin = (await meter.seconds()) - unmeasuredSeconds;
  await repeat(seconds, work.steps?.measured);
  const used = (await meter.seconds()) - unmeasuredSeconds - begin;
  const measured = units - warmUnits;
  assert.ok(measured > 0, "no work was done");
  const peakBytes = await meter.peakBytes();
  await work.check?.(units);
  return { micros: (used * 1e6) / measured, units: measured, peakBytes };
}

function ownSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}
