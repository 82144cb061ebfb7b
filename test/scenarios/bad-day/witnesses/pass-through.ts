/**
 * The receiver has each sample that no rule touches, with the value that the scraping Prometheus
 * has, and no other.
 */
import { judgeSamples } from "../../../support/alerts/deliveries.ts";
import { now } from "../journal.ts";
import { report, type Sender } from "./sender.ts";
import type { Witness } from "./witness.ts";

export function passThrough(sender: Sender): Witness {
  return {
    start: () => undefined,
    /** The day's first witness has waited for the samples up to the end of the day. */
    async check({ journal, watched }, source) {
      const lastMillis = Date.now() - now() + watched.end;
      const { count, faults } = await compareSamples(sender, sender.untouched, lastMillis);
      const notes = count > 0 ? [`${count} pass-through samples were compared`] : [];
      return report(journal, source, { faults, notes });
    },
  };
}

export async function compareSamples(sender: Sender, selector: string, lastMillis: number) {
  const { raw, results } = sender.servers();
  const scraped = await raw.samples(selector);
  const received = await results.samples(selector);
  return judgeSamples(scraped, received, (atMillis) => atMillis <= lastMillis);
}
