/** What the checkers know of a day: its journal, and from that when each promise was in force. */
import type { Impairment } from "./day.ts";
import type { Hosts } from "./hosts.ts";
import type { Entry, Finding, Journal } from "./journal.ts";

export interface Span {
  readonly begin: number;
  readonly end: number;
}

/** A restore took the store back from the revisions up to `bumpedTo` to the one of its backup. */
export interface Restore extends Span {
  readonly backupRevision: number;
  readonly bumpedTo: number;
  /**
   * A survivor has also kept so many entries of its log, of which each may be one more revision.
   */
  readonly tailCount?: number;
  /** The time that `recover` has given for the backup. */
  readonly savedAt?: number;
  /** Whether the store had been away for so long that all holders of locks had given up. */
  readonly isAfterOutage?: boolean;
}

/** What is wrong with a host at some moment. */
type State = (host: string) => readonly Impairment[];

export class History {
  readonly hosts: Hosts;
  readonly journal: Journal;
  /** The time from the start of the witnesses to their end. */
  readonly watched: Span;
  readonly restores: readonly Restore[];

  constructor(hosts: Hosts, journal: Journal, watched: Span) {
    this.hosts = hosts;
    this.journal = journal;
    this.watched = watched;
    this.restores = journal
      .of<Omit<Restore, "end">>("rig", "restored")
      .map((entry) => ({ ...entry, end: entry.at }));
  }

  /** Whether a restore has discarded the write of this revision, as it is meant to. */
  isDiscarded(revision: number): boolean {
    return this.restores.some((each) => revision > each.backupRevision && revision < each.bumpedTo);
  }

  /** Whether a restore was under way at some time in a span. */
  hasRestore({ begin, end }: Span): boolean {
    return this.restores.some((restore) => restore.begin <= end && restore.end >= begin);
  }

  /** Whether a restore in a span may have taken a lock from a holder that could not know. */
  hasSuddenRestore({ begin, end }: Span): boolean {
    return this.restores.some((restore) => {
      return restore.isAfterOutage !== true && restore.begin <= end && restore.end >= begin;
    });
  }

  /**
   * The kills of members in a span, each of which may cause an election. Kills within a second
   * cause one.
   */
  elections({ begin, end }: Span): Entry[] {
    return this.journal
      .of<{ how: Impairment }>("rig", "impaired")
      .filter(({ host, how }) => how === "down" && this.hosts.members.includes(host))
      .filter(({ at }) => at > begin && at < end)
      .filter(({ at }, index, kills) => at - (kills[index - 1]?.at ?? -Infinity) > 1_000);
  }

  /** The longest spans of the day in which a condition holds. */
  spans(holds: (state: State) => boolean): Span[] {
    const changes = this.journal.of<{ how: Impairment }>("rig", "impaired", "recovered");
    const present: { readonly host: string; readonly how: Impairment }[] = [];
    const state: State = (host) => present.flatMap((each) => (each.host === host ? each.how : []));
    const spans: Span[] = [];
    let begin = holds(state) ? this.watched.begin : undefined;
    for (const { at, host, how, kind } of changes) {
      if (kind === "impaired") present.push({ host, how });
      else
        present.splice(
          present.findIndex((each) => each.host === host && each.how === how),
          1,
        );
      if (holds(state)) begin ??= at;
      else if (begin !== undefined) {
        spans.push({ begin, end: at });
        begin = undefined;
      }
    }
    return begin === undefined ? spans : [...spans, { begin, end: this.watched.end }];
  }

  /** The spans in which a majority is connected, and these members and clients are with it. */
  served(hosts: readonly string[], access: "read" | "write" = "write"): Span[] {
    const { members, clients } = this.hosts;
    return this.spans((state) => {
      const isWell = (host: string): boolean => {
        return state(host).every((how) => {
          if (how === "over quota") return access === "read";
          return clients.includes(host) && (how === "down" || how === "paused");
        });
      };
      return hosts.every(isWell) && members.filter(isWell).length > members.length / 2;
    });
  }
}

/**
 * Finds the times within spans in which no entry came for longer than a limit.
 *
 * @param entries - In the order of time.
 * @param what - What was missing: "no write by h1 succeeded at m2".
 */
export function silences(
  entries: readonly Entry[],
  spans: readonly Span[],
  limit: number | ((silence: Span) => number),
  what: string,
): Finding[] {
  return spans.flatMap(({ begin, end }) => {
    const inside = entries.filter(({ at }) => at > begin && at < end);
    return [...inside, undefined].flatMap((next, index) => {
      const previous = inside[index - 1];
      const since = previous?.at ?? begin;
      const millis = (next?.at ?? end) - since;
      const limitMillis =
        typeof limit === "number" ? limit : limit({ begin: since, end: since + millis });
      if (millis <= limitMillis) return [];
      const says = `${what} for ${seconds(millis)} from ${seconds(since)} on`;
      return { at: since + limitMillis, says, evidence: [previous ?? [], next ?? []].flat() };
    });
  });
}

export function seconds(millis: number): string {
  return `${(millis / 1_000).toFixed(1)} s`;
}
