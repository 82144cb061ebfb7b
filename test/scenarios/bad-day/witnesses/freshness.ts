/**
 * At no instant is the receiver's newest result, or its newest pass-through sample, older than the
 * stated delay.
 */
import { setTimeout as pause } from "node:timers/promises";
import { type Delay, judgeAges, type Look } from "../../../support/alerts/deliveries.ts";
import type { Day } from "../day.ts";
import { operator } from "../hosts.ts";
import { now } from "../journal.ts";
import { report, type Sender } from "./sender.ts";
import type { Witness } from "./witness.ts";

/**
 * The defaults of `--lateness`, `--originals-delay` and `--leader-ttl`, and of Prometheus'
 * `max_backoff`.
 */
export const defaultSeconds = { lateness: 15, originalsDelay: 0.5, leaderTtl: 10, retry: 5 };
/** What a change of leader may add to the usual delay. */
export const extraSeconds = {
  resign: 5,
  failover: defaultSeconds.leaderTtl + defaultSeconds.retry,
  backlog: 15,
};
const lookMillis = 100;

type Kind = "result" | "pass-through sample";

/**
 * Says that a trouble begins which may hold up both kinds, or only one, for so much longer than
 * usual.
 */
export function holdUp(
  { journal }: Day,
  seconds: number,
  options: Partial<Pick<Delay, "atMillis" | "lasts">> & { readonly only?: Kind } = {},
): void {
  journal.note(operator, "holds up", {
    atMillis: Date.now(),
    extraMillis: seconds * 1_000,
    ...options,
  });
}

export function freshness(sender: Sender): Witness {
  const { scrapeSeconds, windowSeconds, batchSeconds } = sender;
  const watch = (kind: Kind, selector: string, seconds: number) => {
    // The series that has waited longest counts, so that fresh ones cannot hide it.
    const query = `min(timestamp(${selector}))`;
    const looks: Look[] = [];
    // A sample may have arrived just after the look before.
    return { kind, query, looks, usualMillis: (seconds + 1) * 1_000 + lookMillis };
  };
  const watches = [
    watch("result", sender.results, windowSeconds + defaultSeconds.lateness),
    watch(
      "pass-through sample",
      "up",
      scrapeSeconds + batchSeconds + defaultSeconds.originalsDelay,
    ),
  ];
  const look = async ({ query, looks }: (typeof watches)[number]): Promise<never> => {
    for (let newestMillis = 0; ; await pause(lookMillis)) {
      const askedMillis = Date.now();
      const steps = { firstMillis: askedMillis, lastMillis: askedMillis, stepMillis: 1_000 };
      const [values] = (await sender.servers().results.evaluate(query, steps)).values();
      const [seconds = 0] = values?.values() ?? [];
      newestMillis = Math.max(newestMillis, Math.round(seconds * 1_000));
      looks.push({ atMillis: Date.now(), newestMillis });
    }
  };
  return {
    start: () => watches.forEach((each) => void look(each)),
    check({ journal, watched }, source) {
      const lastMillis = Date.now() - now() + watched.end;
      const delays = journal.of<Delay & { only?: Kind }>("rig", "holds up");
      return watches.flatMap(({ kind, looks, usualMillis }) => {
        const { faults, greatest } = judgeAges(
          looks.filter((_, index) => (looks[index - 1]?.atMillis ?? 0) <= lastMillis),
          usualMillis,
          delays.filter(({ only = kind }) => only === kind),
        );
        const ages = [...greatest].map(([limit, age]) => `${age / 1_000} of ${limit / 1_000} s`);
        return report(journal, source, {
          faults: faults.map((each) => ({ ...each, says: `the newest ${kind} ${each.says}` })),
          notes: [`the newest ${kind} reached an age of ${ages.join(", ")}`],
        });
      });
    },
  };
}
