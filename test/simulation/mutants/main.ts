/** `npm run sim -- mutants`: plants one bug at a time, and tells what in the simulator finds it (D13). */
import { fork } from "node:child_process";
import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { focuses } from "../plan/focus.ts";
import { schedules } from "../schedules/schedules.ts";
import { describeEnd, wasStuck } from "../watchdog.ts";
import { closingMutants } from "./closing-mutants.ts";
import { consensusMutants } from "./consensus-mutants.ts";
import { disasterMutants } from "./disaster-mutants.ts";
import { discoveryMutants } from "./discovery-mutants.ts";
import type { Mutant, Order, Play, Played } from "./mutant.ts";
import { joinMutants } from "./join-mutants.ts";
import { rollbackMutants } from "./rollback-mutants.ts";
import { serviceMutants } from "./service-mutants.ts";
import { storageMutants } from "./storage-mutants.ts";

const help = `usage: npm run sim -- mutants [options] [NAME ...]

Plants the bugs of these names, or all, one at a time. Schedules of a bug's row are played first,
then seeds, until a promise is broken.

  --quick           schedules alone, and only for bugs that they find
  --seeds N         most seeds for one bug; default: 1000
  --workers N       bugs at once; default: number of cores
  --list            print the bugs and look for none

  --replay NAME     plant one bug, play once and tell the story
  --seed S          with --replay: its seed; default: 1
  --focus THEME     with --replay: the theme of the plan
  --schedule TITLE  with --replay: a schedule instead of a plan

Exit code: 0 when all were found, 1 when one was not (or a replay broke a promise), 2 for an option
that cannot be used.
`;

const mutants: readonly Mutant[] = [
  ...consensusMutants,
  ...storageMutants,
  ...serviceMutants,
  ...discoveryMutants,
  ...joinMutants,
  ...disasterMutants,
  ...rollbackMutants,
  ...closingMutants,
];

/** Each schedule is played with so many different chances. */
const seedsPerSchedule = 3;

const { values: options, positionals: names } = readArguments();
if (options.help) process.stdout.write(help);
else if (options.replay !== undefined) process.exitCode = await replay(options.replay);
else {
  const asked = names.length === 0 ? mutants : names.map(mutantOf);
  const wanted = options.quick ? asked.filter(({ needsSeeds }) => needsSeeds !== true) : asked;
  if (options.list) console.log(wanted.map(describe).join("\n"));
  else process.exitCode = await search(wanted);
}

function readArguments() {
  try {
    return parseArgs({
      allowPositionals: true,
      options: {
        help: { type: "boolean", default: false },
        quick: { type: "boolean", default: false },
        list: { type: "boolean", default: false },
        seeds: { type: "string", default: "1000" },
        workers: { type: "string", default: String(availableParallelism()) },
        replay: { type: "string" },
        seed: { type: "string", default: "1" },
        focus: { type: "string" },
        schedule: { type: "string" },
      },
    });
  } catch (error) {
    return refuse(error instanceof Error ? error.message : String(error));
  }
}

/** Ends the program for what was typed. */
function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

function mutantOf(name: string): Mutant {
  const mutant = mutants.find((each) => each.name === name);
  return mutant ?? refuse(`Cannot find bug "${name}": --list shows what there is`);
}

/** @returns The exit code: 1 when a promise was broken. */
async function replay(name: string): Promise<number> {
  const focus = focuses.find((each) => each === options.focus);
  if (options.focus !== focus)
    refuse(`Cannot find theme "${options.focus}": ${focuses.join(", ")}`);
  const play = { seed: options.seed, schedule: options.schedule, focus };
  const [played] = await playAll(mutantOf(name), { plays: [play], isTold: true });
  console.log(played?.failure ?? "every promise held");
  return played?.failure === undefined ? 0 : 1;
}

/** @returns The exit code: 1 when a bug was not found. */
async function search(wanted: readonly Mutant[]): Promise<number> {
  const queue = [...wanted];
  const found: Play[] = [];
  const missed: string[] = [];
  const work = async (): Promise<void> => {
    for (let mutant = queue.shift(); mutant !== undefined; mutant = queue.shift()) {
      const results = await playAll(mutant, { plays: playsFor(mutant), isTold: false });
      const last = results.at(-1);
      console.log(describe(mutant));
      if (last?.failure === undefined) {
        missed.push(mutant.name);
        console.log(`  NOT FOUND in ${results.length} plays`);
      } else {
        found.push(last.play);
        console.log(`  ${last.failure.split("\n", 1)[0]}\n  ${commandOf(mutant, last.play)}`);
      }
    }
  };
  await Promise.all(Array.from({ length: Number(options.workers) }, work));
  // What fails without a bug as well has found nothing.
  const plain = await playAll(undefined, { plays: found, isTold: false });
  const wrong = plain.find(({ failure }) => failure !== undefined);
  if (wrong !== undefined) {
    console.log(`FAILS WITHOUT A BUG: ${JSON.stringify(wrong.play)}: ${wrong.failure}`);
  }
  console.log(`${found.length} of ${wanted.length} bugs were found`);
  for (const name of missed) console.log(`NOT FOUND ${name}`);
  return found.length === wanted.length && wrong === undefined ? 0 : 1;
}

/** Schedules of the bug's row, and then seeds from 1 on. */
function playsFor({ row, focus, needsSeeds }: Mutant): readonly Play[] {
  const ofRow = schedules.filter(({ rows }) => rows.includes(row));
  const seedsMax = options.quick ? 0 : Number(options.seeds);
  const seeds = (count: number): readonly string[] =>
    Array.from({ length: count }, (_, i) => String(i + 1));
  return [
    ...(needsSeeds === true ? [] : seeds(seedsPerSchedule)).flatMap((seed) =>
      ofRow.map(({ name }) => ({ seed, schedule: name })),
    ),
    // No other plan has disasters.
    ...seeds(seedsMax).map((seed, i) => {
      return { seed, focus: i % 2 === 0 || focus === "disasters" ? focus : undefined };
    }),
  ];
}

/** Plays in a process of its own, until something fails. @param mutant - Undefined for no bug. */
function playAll(mutant: Mutant | undefined, order: Order): Promise<readonly Played[]> {
  const hook = fileURLToPath(new URL("mutate.ts", import.meta.url));
  const worker = fork(fileURLToPath(new URL("worker.ts", import.meta.url)), [], {
    execArgv: ["--import", hook],
    env: { ...process.env, QUORATE_MUTANT: mutant === undefined ? "" : JSON.stringify(mutant) },
  });
  worker.send(order);
  const results: Played[] = [];
  worker.on("message", (played) => results.push(played as Played));
  return new Promise((resolve) => {
    worker.once("exit", (code, signal) => {
      const play = order.plays[results.length];
      // Any other end may come from a bug that cannot even be loaded, and so finds nothing.
      if (wasStuck(signal) && play !== undefined)
        results.push({ play, failure: describeEnd(code, signal) });
      else if (code !== 0)
        console.error(`${mutant?.name ?? "no bug"}: its process ended by ${code ?? signal}`);
      resolve(results);
    });
  });
}

function describe({ name, row, fault }: Mutant): string {
  return `${row} ${name}: it ${fault}`;
}

/** What is typed to see it again. */
function commandOf({ name }: Mutant, { seed, schedule, focus }: Play): string {
  const title = schedule === undefined ? "" : ` --schedule "${schedule}"`;
  const theme = focus === undefined ? "" : ` --focus ${focus}`;
  return `npm run sim -- mutants --replay ${name} --seed ${seed}${title}${theme}`;
}
