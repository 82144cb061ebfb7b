/**
 * A program registers instances with Quorate's `Registry`, once, and another client watches them.
 * Whatever has happened, each is back one TTL and 5 s after the store is available (R2, R3).
 */
import { silences } from "../history.ts";
import { runClient, script, type Witness } from "./witness.ts";

const host = "h3";
export const ttlsSeconds = [4, 10, 30];
/** The 5 s of R2, after the 5 s in which a connected majority serves again (V1). */
const slackMillis = 10_000;

export const registry: Witness = {
  start(day, name) {
    runClient(day, { name, host }, [...script("registry-main.ts"), ...ttlsSeconds.map(String)]);
  },
  check(history, name) {
    const views = history.journal.of<{ ids: string[] }>(name, "sees");
    return ttlsSeconds.flatMap((ttl) => {
      const showing = views.filter(({ ids }) => ids.includes(String(ttl)));
      const what = `the instance with a TTL of ${ttl} s was missing`;
      return silences(showing, history.served([host]), ttl * 1_000 + slackMillis, what);
    });
  },
};
