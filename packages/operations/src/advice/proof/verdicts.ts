/**
 * Decides whether a rule is proved, from what the comparison and the analysis say of its readers.
 *
 * Either can find harm. The comparison sees only today's data, in which a label that an alert needs
 * may have one value; the analysis sees only what it can parse, and not what the aggregator has
 * done.
 */
import { formatInstant } from "../../text/instant.ts";
import type { Outcome } from "./judge.ts";
import type { Reader } from "./readers.ts";
import type { Readership } from "./readership.ts";
import type { Subject } from "./subject.ts";

/** What one reader says of a rule. */
export interface Evidence {
  readonly reader: string;
  readonly verdict: "agrees" | "broken" | "unknown";
  /**
   * What has decided. `recording`: it reads a recorded series, and is as good as the rule that
   * records it.
   */
  readonly by?: "comparison" | "analysis" | "recording";
  /** Why it was not compared, or how the analysis finds it broken. */
  readonly reason?: string;
}

/** What became of one rule. */
export interface VerifiedRule extends Pick<Subject, "name" | "before" | "after"> {
  readonly verdict: "proved" | "harmful" | "unproved";
  /** The samples a minute, if it saves those and no series. */
  readonly samples?: Record<"before" | "after", number>;
  /** Why it is unproved, if not for one of its readers. */
  readonly reason?: string;
  readonly readers: readonly Evidence[];
}

/** All that a verdict is drawn from. */
export interface Findings {
  readonly readership: Readership;
  /** Whether there is a reader besides the rules that only the scraper evaluates. */
  readonly hasReaders: boolean;
  /** The outcomes of the readers that read a metric of a subject. */
  readonly outcomes: ReadonlyMap<Reader, Outcome>;
  /** The readers whose values differ, and not only by a known setting of the servers. */
  readonly unexplained: ReadonlySet<Reader>;
  /** Whether some dashboards or alerts could not be read, and may read any metric. */
  readonly lacksReaders: boolean;
  /** Whether some receiver has not listed its rules. */
  readonly lacksReceiver: boolean;
  /** The latest time that is worth waiting for; -Infinity if the range cannot grow. */
  readonly waitsUntilMillis: number;
}

/** Whether a reader can select one of a subject's input series or results. */
export function reads(reader: Reader, subject: Subject): boolean {
  return (
    readsMetricOf(reader, subject) && (reader.uses?.some((use) => subject.selects(use)) ?? true)
  );
}

export function readsMetricOf({ metrics }: Reader, subject: Subject): boolean {
  return [...metrics].some((name) => subject.metrics.has(name));
}

/**
 * The rules that a difference counts against: those that the analysis blames, or else all that it
 * reads.
 */
export function culpritsOf(reader: Reader, readership: Readership): readonly Subject[] {
  const subjects = readership.subjectsOf(reader);
  const blamed = subjects.filter((each) => each.whyBroken(reader) !== undefined);
  return blamed.length > 0 ? blamed : subjects.filter((each) => reads(reader, each));
}

export function verdictOf(subject: Subject, findings: Findings): VerifiedRule {
  const { name, before, after, samples } = subject;
  const direct = findings.readership
    .readersOf(subject)
    .filter((reader) => reads(reader, subject) || subject.whyBroken(reader) !== undefined);
  const evidence = new Map(direct.map((each) => [each, evidenceOf(each, subject, findings)]));
  // The worst recording rule decides for those who read several.
  for (const verdict of ["broken", "unknown", "agrees"] as const) {
    const records = direct.filter((each) => evidence.get(each)?.verdict === verdict);
    for (const reader of findings.readership.through(records))
      if (!evidence.has(reader)) evidence.set(reader, { verdict, by: "recording" });
  }
  const readers = [...evidence].flatMap(([{ places }, each]) =>
    places.map((reader) => ({ reader, ...each })),
  );
  const rates = samples && {
    before: Math.round(samples.raw),
    after: Math.round(samples.aggregated),
  };
  const rule = { name, before, after, ...(rates && { samples: rates }), readers };
  if (readers.some(({ verdict }) => verdict === "broken")) return { ...rule, verdict: "harmful" };
  const reason = whyUnproved(subject, findings) ?? whyTooEarly(direct, findings);
  if (reason !== undefined) return { ...rule, verdict: "unproved", reason };
  const isProved = readers.every(({ verdict }) => verdict === "agrees");
  return { ...rule, verdict: isProved ? "proved" : "unproved" };
}

function whyUnproved(subject: Subject, findings: Findings): string | undefined {
  const { hasReaders, lacksReaders, lacksReceiver } = findings;
  if (lacksReceiver)
    return "a receiver's rules were not read, so one may need it; the first warning says what to give";
  if (!hasReaders)
    return "no reader was given, so nothing shows that nobody reads it; use --expressions or --grafana";
  if (lacksReaders)
    return "not all readers could be read, so one may need it; mend or leave out what the warnings name";
  return subject.whyNotInForce;
}

/** The analysis does not show what the aggregator has done, and a little later a comparison will. */
function whyTooEarly(readers: readonly Reader[], findings: Findings): string | undefined {
  const outcomes = readers.flatMap((each) => findings.outcomes.get(each) ?? []);
  if (outcomes.some(({ verdict }) => verdict === "agrees")) return undefined;
  const endMillis = Math.min(...outcomes.map((each) => each.neededEndMillis ?? Infinity));
  if (endMillis > findings.waitsUntilMillis) return undefined;
  return `it is too early to compare any of its readers; verify again after ${formatInstant(endMillis)}`;
}

function evidenceOf(
  reader: Reader,
  subject: Subject,
  { readership, outcomes, unexplained }: Findings,
): Omit<Evidence, "reader"> {
  const outcome = outcomes.get(reader);
  const differs = outcome?.verdict === "differs";
  const culprits = differs ? culpritsOf(reader, readership) : [];
  if (culprits.includes(subject)) return { verdict: "broken", by: "comparison" };
  const broken = subject.whyBroken(reader);
  if (broken !== undefined) return { verdict: "broken", by: "analysis", reason: broken };
  if (outcome?.verdict === "agrees") return { verdict: "agrees", by: "comparison" };
  const reason = differs
    ? `the rule ${culprits[0]?.name} changes it`
    : (outcome?.reason ?? "it has no data to compare");
  // That the servers differ in one of its metrics does not show that this is the only cause.
  const isInDoubt = outcome?.verdict === "failed" || (!differs && unexplained.has(reader));
  const isSafe = !isInDoubt && subject.isAnalyzed(reader);
  return isSafe ? { verdict: "agrees", by: "analysis", reason } : { verdict: "unknown", reason };
}
