/** Puts the plays of a day side by side. */
import { describeGone, describeShare, type Outcome } from "./compare.ts";

export function tableOf(plays: Readonly<Record<string, Outcome>>): string {
  const columns = Object.values(plays).map(cellsOf);
  const measures = [...new Set(columns.flatMap((cells) => [...cells.keys()]))];
  const rows = [
    ["measure", ...Object.keys(plays)],
    ...measures.map((measure) => [measure, ...columns.map((cells) => cells.get(measure) ?? "-")]),
  ];
  const widthOf = (at: number): number => Math.max(...rows.map((row) => row[at]?.length ?? 0));
  return [
    ...rows.map((row) => row.map((cell, at) => cell.padEnd(widthOf(at))).join("   ")),
    ...Object.entries(plays).flatMap(([name, outcome]) => {
      return "stuck" in outcome ? `${name} does not get going: ${outcome.stuck}` : [];
    }),
  ]
    .map((line) => `  ${line.trimEnd()}`)
    .join("\n");
}

function cellsOf(outcome: Outcome): Map<string, string> {
  const cells = new Map<string, string>();
  if ("stuck" in outcome) return cells;
  for (const [name, share] of Object.entries(outcome.shares)) cells.set(name, describeShare(share));
  for (const [name, gone] of Object.entries(outcome.gone))
    cells.set(`dead ${name} stays`, describeGone(gone));
  cells.set("living, but lost", outcome.lost.join(" ") || "none");
  cells.set("modest, but blamed", outcome.blamed.join(" ") || "none");
  return cells;
}
