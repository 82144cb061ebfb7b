/** Plays one plan for a person to read, and looks for the smallest one that fails alike (D11). */
import { writeFileSync } from "node:fs";
import { Coverage } from "./coverage.ts";
import { plainPlan, type Plan } from "./plan/plan.ts";
import { shrink } from "./plan/shrink.ts";
import { runPlan, type RunFailure } from "./run-plan.ts";

/** Lines that are kept for a failure, and that are told of them. */
const linesMax = 20_000;
const toldMax = 300;
/** Longest search for a smaller plan. */
const shrinkSeconds = 120;

/** Plays one plan and tells its story. @returns The exit code */
export async function replay(plan: Plan): Promise<number> {
  console.log(`the plan, where it differs from the plain one:\n${describePlan(plan)}\n`);
  const { failure, traceHash, virtualMillis, coverage } = await runPlan(plan, {
    ...{ isDetailed: true, linesMax, onLine: (line) => console.log(line) },
  });
  const end = `seed ${plan.seed}: ${Math.round(virtualMillis)} virtual ms, trace ${traceHash}`;
  if (failure === undefined) {
    const reached = new Coverage();
    reached.addAll(coverage);
    console.log(`${reached.describeResults()}${end}, every promise held`);
    return 0;
  }
  console.log("\nwhat led to the failure; > names what the failure names");
  for (const line of chooseLines(failure)) console.log(line);
  console.log(`\n${failure.stack}\n${end}\nFAILED ${failure.message}`);
  return 1;
}

/** The same, for the smallest plan that fails alike and can be found in time. */
export async function shrinkAndReplay(plan: Plan): Promise<number> {
  const { failure: first } = await runPlan(plan);
  if (first === undefined) return await replay(plan);
  const path = `sim-${plan.seed}.json`;
  console.log(`FAILED ${first.message}\nlooks for a smaller plan for up to ${shrinkSeconds} s`);
  const end = performance.now() + shrinkSeconds * 1000;
  const keep = (smaller: Plan): void => {
    writeFileSync(path, `${JSON.stringify(smaller, undefined, 2)}\n`);
    const { members, workloads, faults, faultyMillis } = smaller;
    const size = `${members} members, ${workloads.length} workloads, ${faults.length} faults`;
    console.log(`  ${size}, ${faultyMillis} ms`);
  };
  const fails = async (smaller: Plan): Promise<number | undefined> => {
    if (performance.now() > end) return undefined;
    const { failure, virtualMillis } = await runPlan(smaller);
    return failure?.kind === first.kind ? virtualMillis : undefined;
  };
  const code = await replay(await shrink(plan, fails, keep));
  console.log(`npm run sim -- --plan ${path}`);
  return code;
}

/** The newest lines, and of those before them the newest that name what the failure names. */
function chooseLines({ lines, message }: RunFailure): readonly string[] {
  const quoted = [...message.matchAll(/"([^"\s]{2,})"/g)].map(([, key = ""]) => key);
  const names = [...quoted, ...(message.match(/\b\d{8,}\b/g) ?? [])];
  const marked = lines.map((line) => {
    return `${names.some((name) => line.includes(name)) ? ">" : " "}${line}`;
  });
  const before = marked.slice(0, -toldMax).filter((line) => line.startsWith(">"));
  return [...before.slice(-toldMax / 3), "  ...", ...marked.slice(-toldMax)];
}

function describePlan(plan: Plan): string {
  return Object.entries(plan)
    .map(([name, value]) => [name, differenceOf(value, Reflect.get(plainPlan, name))] as const)
    .filter(([, difference]) => difference !== undefined)
    .map(([name, difference]) => `  ${name}: ${JSON.stringify(difference)}`)
    .join("\n");
}

/** What of a setting is not plain; undefined when all is. */
function differenceOf(value: unknown, plain: unknown): unknown {
  if (JSON.stringify(value) === JSON.stringify(plain)) return undefined;
  if (Array.isArray(value) || typeof value !== "object" || value === null) return value;
  const fields = Object.entries(value).map(([name, field]: [string, unknown]) => {
    return [name, differenceOf(field, Reflect.get(Object(plain), name))];
  });
  return Object.fromEntries(fields) as unknown;
}
