/** Everything that happens on a day, on one clock: the machine's monotonic one. */
import { appendFileSync, openSync } from "node:fs";

/** One thing that a witness saw, or that the rig did. */
export interface Entry {
  /** Milliseconds since the day began. For a call, when it returned. */
  readonly at: number;
  readonly host: string;
  /** The name of a witness, or `rig`. */
  readonly source: string;
  readonly kind: string;
  readonly error?: string;
}

/** An entry with whatever fields its kind has. */
export type AnyEntry = Entry & Readonly<Record<string, unknown>>;

/** A broken promise. */
export interface Finding {
  readonly at: number;
  readonly says: string;
  /** The entries that show it. */
  readonly evidence: readonly Entry[];
}

/** Programs that the rig starts inherit the beginning of the day. */
export const beginMillis = Number(process.env["BAD_DAY_BEGIN"] ?? monotonicMillis().toFixed(0));

/** Milliseconds since the day began. */
export function now(): number {
  return Math.round((monotonicMillis() - beginMillis) * 1_000) / 1_000;
}

export class Journal {
  readonly entries: Entry[] = [];
  readonly #file: number;

  /** @param path - A file that gets each entry as a line of JSON. */
  constructor(path: string) {
    this.#file = openSync(path, "a");
  }

  add(entry: AnyEntry): void {
    this.entries.push(entry);
    appendFileSync(this.#file, `${JSON.stringify(entry)}\n`);
  }

  /** Records what the rig does or notices. */
  note(host: string, kind: string, fields: object = {}): void {
    this.add({ at: now(), host, source: "rig", kind, ...fields });
  }

  /** Records a milestone of the day, and prints it as progress. */
  announce(host: string, says: string): void {
    this.note(host, "says", { says });
    console.log(`${(now() / 1_000).toFixed(0).padStart(4)} s  ${says}`);
  }

  /** The entries of a source that have one of these kinds, in the order of time. */
  of<Fields = unknown>(source: string, ...kinds: readonly string[]): (Entry & Fields)[] {
    const found = this.entries.filter(
      (each) => each.source === source && kinds.includes(each.kind),
    );
    return found.sort((one, other) => one.at - other.at) as (Entry & Fields)[];
  }
}

function monotonicMillis(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000;
}
