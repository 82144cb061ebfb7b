/**
 * The doctor examines the cluster all day. It finds nothing at first, and names each lasting
 * trouble soon.
 */
import { setTimeout as pause } from "node:timers/promises";
import { diagnose } from "@quorate/operations";
import type { Day } from "../day.ts";
import { seconds } from "../history.ts";
import { operator } from "../hosts.ts";
import { type Entry, type Finding, type Journal, now } from "../journal.ts";
import type { Witness } from "./witness.ts";

/** The finding by which the doctor has to name a trouble. */
export interface Symptom {
  readonly code: string;
  /** A text in the finding's summary or details, such as the name of a host. */
  readonly mentions: string;
}

type Examination = Entry & { readonly call: number; readonly findings: readonly string[] };

export const namedWithinMillis = 60_000;
/** Findings that depend on the machine, or on the day's agent that does without a directory. */
export const tolerated = /^(disk-slow|agent-without-data-dir):/;

/** The examinations that began after a time. */
export function examinationsAfter(
  journal: Journal,
  afterMillis: number,
  source = "doctor",
): readonly Examination[] {
  return journal.of<Examination>(source, "finds").filter(({ call }) => call > afterMillis);
}

export function names({ findings }: Examination, { code, mentions }: Symptom): boolean {
  return findings.some((text) => text.startsWith(`${code}:`) && text.includes(mentions));
}

export const doctor: Witness = {
  start: (day, source) => void examine(day, source, 1_000),
  check({ journal }) {
    const [firstTrouble] = journal.of("rig", "begins");
    const calm = examinationsAfter(journal, 0).findLast(({ at }) => at < (firstTrouble?.at ?? 0));
    const needless = calm?.findings.filter((text) => !tolerated.test(text)) ?? ["nothing in time"];
    const wrong = needless.map((text) => ({
      at: calm?.at ?? 0,
      says: `before any trouble it finds ${text}`,
      evidence: calm === undefined ? [] : [calm],
    }));
    return [...wrong, ...findUnnamed(journal, "doctor")];
  },
};

/** A finding for each lasting trouble that the doctor has not named in time. */
export function findUnnamed(journal: Journal, source: string): Finding[] {
  return journal.of<Symptom>("rig", "lasts").flatMap((trouble) => {
    const first = examinationsAfter(journal, trouble.at, source).find((each) =>
      names(each, trouble),
    );
    const millis = (first?.at ?? Infinity) - trouble.at;
    console.log(`${trouble.code.padEnd(28)} after ${seconds(millis)}`);
    if (millis <= namedWithinMillis) return [];
    const says = `no ${trouble.code} that mentions ${trouble.mentions} within a minute`;
    return { at: trouble.at + namedWithinMillis, says, evidence: [trouble] };
  });
}

/** Runs the doctor again and again, and records its findings. */
export async function examine(day: Day, source: string, pauseMillis: number): Promise<never> {
  for (; ; await pause(pauseMillis)) {
    const call = now();
    // Each examination connects anew and has the default time limits, as `quoratectl doctor` does.
    const tls = day.credentials.tlsOf("root");
    await using client = day.connect();
    const { findings: all } = await diagnose(client, { tls, timeoutMillis: 5_000 });
    const findings = all.map(({ code, summary, details, severity }) =>
      [`${code}:`, summary, ...details, `(${severity})`].join(" "),
    );
    day.journal.add({ at: now(), host: operator, source, kind: "finds", call, findings });
  }
}
