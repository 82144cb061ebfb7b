/** The journal for people: troubles and records in the order of time. */
import { type Entry, type Finding } from "./journal.ts";

/** How far before a finding the records of its witness are shown, and how many of them. */
const contextMillis = 10_000;
const contextCount = 8;
/** The most findings that are shown for each witness. */
const shownFindings = 2;

/** One line for an entry. */
function describe({ at, host, source, kind, ...fields }: Entry): string {
  const details = Object.entries(fields).map(([name, value]: [string, unknown]) => {
    if (name === "says") return String(value);
    return `${name}=${name === "call" ? (Number(value) / 1_000).toFixed(3) : JSON.stringify(value)}`;
  });
  return `${stamp(at)} ${host.padEnd(3)} ${source}${kind === "says" ? ":" : ` ${kind}`} ${details.join(" ")}`.trimEnd();
}

/** All entries and findings. */
export function fullTimeline(entries: readonly Entry[], findings: readonly Finding[]): string {
  const lines = [
    ...entries.map((entry) => ({ at: entry.at, text: describe(entry) })),
    ...findings.map(({ at, says }) => ({ at, text: `${stamp(at)} BROKEN: ${says}` })),
  ];
  lines.sort((one, other) => one.at - other.at);
  return lines.map(({ text }) => `${text}\n`).join("");
}

/** The first findings, with the troubles up to them, their evidence and the records before it. */
export function shortTimeline(entries: readonly Entry[], findings: readonly Finding[]): string {
  const bySource = Map.groupBy(findings, ({ says }) => says.split(":")[0] ?? "");
  const first = [...bySource.values()].flatMap((own) => own.slice(0, shownFindings));
  const end = Math.max(...first.map(({ at }) => at));
  const shown = new Set(entries.filter(({ kind, at }) => kind === "says" && at <= end));
  for (const { at, evidence } of first) {
    const before = entries.filter((entry) => {
      const isNear = entry.at <= at && entry.at > at - contextMillis;
      return isNear && evidence.some((each) => isSameWitness(each, entry));
    });
    const troubles = entries.filter((entry) => {
      return entry.source === "rig" && entry.at <= at && entry.at > at - 3 * contextMillis;
    });
    for (const entry of [...evidence, ...troubles, ...before.slice(-contextCount)])
      shown.add(entry);
  }
  return fullTimeline([...shown], first);
}

function isSameWitness(one: Entry & { member?: string }, other: typeof one): boolean {
  return one.host === other.host && one.source === other.source && one.member === other.member;
}

function stamp(at: number): string {
  return (at / 1_000).toFixed(3).padStart(8);
}
