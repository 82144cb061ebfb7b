/** What the rows of the wide benchmark are made of. */
import type { SeededRandom } from "../../support/sim/index.ts";
import type { Meter } from "./meter.ts";

/** One side of a comparison, at one size. */
export interface Setting {
  readonly isOurs: boolean;
  /** The size of the input, such as a number of keys. */
  readonly size: number;
  /** Both sides draw the same numbers. */
  readonly random: SeededRandom;
  /** Whether the run only has to show that the rows work. */
  readonly isQuick: boolean;
}

/** What is repeated and measured. */
export interface Work {
  /** Does one piece of the work, checks the response, and returns how many units it was. */
  step(at: number, lane: number): Promise<number>;
  /** How many steps are under way at once. @default 1 */
  readonly lanes?: number;
  /** Prepares each step of a single lane, and is not measured. */
  before?(at: number): Promise<unknown>;
  /** Waits until all units so far have had their effect, and throws if they have not. */
  settle?(units: number): Promise<unknown>;
  /** Works like `settle`, but comes after the measurement. */
  check?(units: number): Promise<unknown>;
  /** The numbers of steps. @default as many as fill a budget of processor time */
  readonly steps?: { readonly warm: number; readonly measured?: number };
  /** @default that of the stage's programs */
  readonly meter?: Meter;
}

/** The title of a row, and what it has to reach. */
export interface Heading {
  readonly name: string;
  /** What the processor time is divided by. */
  readonly unit: string;
  /** The peer or the floor. @default that of the stage */
  readonly beside?: string;
  /** The highest ratio of processor time; `Infinity` if nothing is required. @default 2.5 */
  readonly required?: number;
  /** The highest ratio of peak memory. @default none */
  readonly requiredMemory?: number;
}

/** A row whose work runs on `Programs`. */
export interface Row<Programs> extends Heading {
  work(programs: Programs, setting: Setting): Work | Promise<Work>;
}

/** The running programs of one side. */
export interface Running {
  readonly meter: Meter;
}

/** Rows that share their programs, which are started for each side and each size. */
export interface StagePlan<Programs> {
  readonly beside: string;
  /** The small size. The large one is ten times that. */
  readonly size: number;
  /** Whether its rows mostly wait for the real clock, so that others can run meanwhile. */
  readonly isPaced?: boolean;
  start(setting: Setting, stack: AsyncDisposableStack): Promise<Programs>;
  readonly rows: readonly Row<Programs>[];
}

/** A {@link StagePlan} that hides the type of its programs. */
export interface Stage {
  readonly size: number;
  readonly isPaced: boolean;
  readonly rows: readonly (Heading & { readonly beside: string })[];
  /** Starts the programs, and returns what prepares a row's work on them. */
  start(
    setting: Setting,
    stack: AsyncDisposableStack,
  ): Promise<(name: string) => Promise<Work & Running>>;
}

/** Turns a plan into a stage. */
export function stage<Programs extends Running>(plan: StagePlan<Programs>): Stage {
  return {
    size: plan.size,
    isPaced: plan.isPaced ?? false,
    rows: plan.rows.map((row) => ({ beside: plan.beside, ...row })),
    async start(setting, stack) {
      const programs = await plan.start(setting, stack);
      return async (name) => {
        const row = plan.rows.find((each) => each.name === name);
        if (row === undefined) throw new Error(`Cannot find the row ${name}`);
        const random = setting.random.split(name);
        return { meter: programs.meter, ...(await row.work(programs, { ...setting, random })) };
      };
    },
  };
}

/** Work whose steps are one unit each, eight at a time. */
export function calls(call: (at: number, lane: number) => Promise<unknown>): Work {
  return { lanes: 8, step: (at, lane) => call(at, lane).then(() => 1) };
}

/** A list of `count` things. */
export function times<Each>(count: number, make: (at: number) => Each): Each[] {
  return Array.from({ length: count }, (_, at) => make(at));
}

/** Calls `work` for each item, so many at a time. */
export async function inLanes<Item>(
  items: readonly Item[],
  lanes: number,
  work: (item: Item) => Promise<unknown>,
): Promise<void> {
  const left = items.values();
  await Promise.all(
    times(lanes, async () => {
      for (const item of left) await work(item);
    }),
  );
}

/** A random text of letters and digits. */
export function textOf(random: SeededRandom, length: number): string {
  return Buffer.from(random.nextBytes(length)).toString("hex", 0, length).slice(0, length);
}
