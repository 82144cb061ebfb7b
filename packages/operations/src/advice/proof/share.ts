/** Tells a scraper's share of a store to which others write as well. */
import { type Allowance, literalPattern } from "@quorate/rule-tools";
import type { Tag } from "@quorate/rules";
import { selectorOfName } from "../../series/prometheus-forms.ts";
import type { Share } from "../../series/range-queries.ts";
import { probesOf, type Servers } from "./census.ts";

/**
 * Finds the external labels in which other senders differ, and their values in the scraper's series.
 *
 * A series that has such a label at the scraper keeps its own value. A series without it counts
 * too, because a rule or the store's deduplication may have removed it, unless the store has both
 * kinds of `up`: then those without it are another scraper's.
 */
export async function shareOf(
  { raw, aggregated }: Servers,
  externalLabels: readonly Tag[],
  range: Allowance,
): Promise<Share> {
  const hasUp = async (label: string, pattern: string): Promise<boolean> => {
    const selector = selectorOfName("up", [{ label, operator: "=~", value: pattern }]);
    const counts = await aggregated.ask(`count(${selector})`, probesOf(range));
    return counts.length > 0;
  };
  const share = new Map<string, readonly string[]>();
  for (const { name, value } of externalLabels) {
    const own = [...new Set([value, ...(await raw.labelValues(name, undefined, range))])];
    const stored = await aggregated.labelValues(name, undefined, range);
    const hasBoth =
      stored.includes(value) &&
      (await hasUp(name, "")) &&
      (await hasUp(name, literalPattern(value)));
    if (hasBoth) share.set(name, own);
    else if (stored.some((each) => !own.includes(each))) share.set(name, [...own, ""]);
  }
  return share;
}
