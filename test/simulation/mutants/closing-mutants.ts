/** A planted bug for each reason for which a window waits. `closing-schedules.ts` finds them. */
import type { Mutant } from "./mutant.ts";

type Row = readonly [name: string, fault: string, find: string, replace: string];

// prettier-ignore
const files: Readonly<Record<string, readonly Row[]>> = {
  "decide/closing.ts": [
    ["lateness", "the lateness", "Math.min(latenessMillis, delayMillis ?? Infinity)", "Math.min(latenessMillis, delayMillis ?? 0)"],
    ["delay", "new series, once the known ones are complete", "Math.min(latenessMillis, delayMillis ?? Infinity)", "isComplete ? 0 : latenessMillis"],
    ["held-request", "a request that an entrance holds", "ageMillis: silentMillis + heldMillis,", "ageMillis: silentMillis,"],
    ["silent-entrance", "an entrance that is silent", "ageMillis: silentMillis + heldMillis,", "ageMillis: heldMillis,"],
    ["gone-entrance", "senders to leave a dead entrance", "freshest + goneEntranceMillis", "freshest + usualMillis"],
    ["stopping-entrance", "what an entrance held when it stopped", " || each.heldMillis >= usualMillis", ""],
    ["recent-outage", "retries after an outage, if they look complete", "(outage.isRecent || !isComplete)", "!isComplete"],
    ["long-outage", "unknown senders to retry after an outage", "(outage.isRecent || !isComplete)", "outage.isRecent"],
    ["backlog", "a sender that catches up", "reachedMillis - latenessMillis", "Infinity"],
    ["no-later-sample", "a later sample, if they look complete", "isComplete ? senders.newestMillis : Infinity", "Infinity"],
    ["late-senders", "senders that are all behind", "> lagMillis ? millis", '> lagMillis && pace !== "steady" ? millis'],
    ["slow-senders", "senders that all fall behind", 'goesOn = pace === "steady"', 'goesOn = pace !== "silent"'],
    ["silent-senders", "senders that are all silent", '(pace === "silent" && isComplete)', 'pace === "silent"'],
  ],
  "pipeline/closer.ts": [["first-sender", "the first sender", "if (awaitsFirst) return", "if (false) return"]],
  "pipeline/watermarks.ts": [["moved-sender", "the backoff of a dead entrance's senders", "if (this.#backoff !== undefined)", "if (false)"]],
  "entrance/refusals.ts": [["refused-sender", "the backoff of a sender that was refused", "Math.max(senderRetryMillis, pauseMillis)", "senderRetryMillis"]],
};

export const closingMutants: readonly Mutant[] = Object.entries(files).flatMap(([file, rows]) =>
  rows.map(([name, fault, find, replace]) => ({
    ...{ name: `closes-despite-${name}`, fault: `closes windows without waiting for ${fault}` },
    ...{ row: "R6", focus: "routers", file: `packages/aggregator/src/${file}`, find, replace },
  })),
);
