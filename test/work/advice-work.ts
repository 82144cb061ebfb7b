/** The work of reading dashboards and alerts, and of judging them under rules. */
import { join } from "node:path";
import type { CountedPrograms, Work } from "./counted-programs.ts";

const rules = 40;

export async function countAdvice(programs: CountedPrograms): Promise<Record<string, Work>> {
  const program = programs.start(join(import.meta.dirname, "advice-program.ts"), [String(rules)]);
  await programs.until(program, /loaded/);
  const done = new RegExp(`${rules} conflicts`);
  const work = await programs.count(rules, () => programs.until(program, done));
  return { "a rule checked against its readers": work };
}
