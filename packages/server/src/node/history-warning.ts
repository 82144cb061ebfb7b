import { type HistoryFacts, isHistoryGrowing } from "@quorate/api";
import type { Member } from "@quorate/member";
import { type Runtime, sleep } from "@quorate/platform";
import type { MemberOptions } from "../config/options.ts";

/** The figures of a store. */
export type History = Omit<HistoryFacts, "quotaBytes" | "quietMillis">;

const checkMillis = 5_000;
const repeatMillis = 86_400_000;
const repeatGrowth = 1.5;

/**
 * Warns long before a store that nothing compacts is full. The warning is repeated when the data
 * have grown by half, and once a day.
 */
export function warnOfGrowingHistory(
  { autoCompaction, quotaBytes }: Pick<MemberOptions, "autoCompaction" | "quotaBytes">,
  read: () => History | undefined,
  { clock, timers, logger }: Pick<Runtime, "clock" | "timers" | "logger">,
): { close(): void } {
  const closed = new AbortController();
  let compacted = { revision: -1, atMillis: 0 };
  let warned = { bytes: 0, atMillis: -Infinity };
  const check = (): void => {
    const store = read();
    if (store === undefined) return;
    const { revision, compactRevision, keys, sizeInUseBytes } = store;
    const atMillis = clock.monotonicMillis();
    if (compactRevision !== compacted.revision) compacted = { revision: compactRevision, atMillis };
    const quietMillis = atMillis - compacted.atMillis;
    if (!isHistoryGrowing({ ...store, quotaBytes, quietMillis })) return;
    const isNews = sizeInUseBytes >= repeatGrowth * warned.bytes;
    if (!isNews && atMillis < warned.atMillis + repeatMillis) return;
    warned = { bytes: sizeInUseBytes, atMillis };
    logger.warn(
      "nothing compacts the history, so the database grows until it is full: start the members " +
        "with --auto-compaction-retention=1h, or run `quoratectl compact` regularly",
      { revisions: revision - compactRevision, keys, sizeInUseBytes, quotaBytes },
    );
  };
  const follow = async (): Promise<void> => {
    while (await sleep(timers, checkMillis, closed.signal)) check();
  };
  if (autoCompaction.mode === "off") void follow();
  return { close: () => closed.abort() };
}

/**
 * Returns undefined while the member may still have to apply compactions that the others have made.
 */
export function historyOf(member: Member): History | undefined {
  if (!member.hasJoined || member.isRestoring || member.leader === undefined) return undefined;
  const { store } = member.state;
  const { currentRevision: revision, compactRevision, keysTotal: keys } = store.stats();
  const { sizeInUseBytes } = store.backend;
  return { revision, compactRevision: Math.max(0, compactRevision), keys, sizeInUseBytes };
}
