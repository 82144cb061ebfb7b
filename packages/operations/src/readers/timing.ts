/** The settings under which the stored readers run. They are one key, `<notesPrefix>@timing`. */
import type { CallOptions } from "@quorate/client";
import { parseFields } from "@quorate/platform";
import type { Notes } from "./set-aside.ts";

/** A setting is absent if nobody has stated it. */
export interface ReaderTiming {
  /** The scrape interval of Grafana's data source, for `$__rate_interval`. */
  readonly scrapeIntervalMillis?: number | undefined;
  /** Prometheus' `rule_query_offset`. */
  readonly queryOffsetMillis?: number | undefined;
  /** The aggregator's lateness. It is not stored. */
  readonly latenessMillis?: number | undefined;
}

export async function readTiming(notes: Notes, call: CallOptions): Promise<ReaderTiming> {
  const kv = await notes.client.get(keyOf(notes), call);
  const { scrapeIntervalMillis, queryOffsetMillis } = parseFields(kv?.text() ?? "{}");
  return {
    ...(typeof scrapeIntervalMillis === "number" && { scrapeIntervalMillis }),
    ...(typeof queryOffsetMillis === "number" && { queryOffsetMillis }),
  };
}

/** Stores the given settings, and keeps the others. */
export async function writeTiming(notes: Notes, given: ReaderTiming): Promise<void> {
  const stored = await readTiming(notes, {});
  const text = JSON.stringify(withTiming(stored, given));
  if (text !== JSON.stringify(stored)) await notes.client.put(keyOf(notes), text);
}

/** The stored settings, with those that are given in their place. */
export function withTiming(stored: ReaderTiming = {}, given: ReaderTiming = {}): ReaderTiming {
  return {
    scrapeIntervalMillis: given.scrapeIntervalMillis ?? stored.scrapeIntervalMillis,
    queryOffsetMillis: given.queryOffsetMillis ?? stored.queryOffsetMillis,
  };
}

function keyOf({ notesPrefix }: Notes): string {
  return `${notesPrefix}@timing`;
}
