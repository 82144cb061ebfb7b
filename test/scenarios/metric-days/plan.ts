/** Draws two hours of an ordinary fleet. All times are seconds from the day's beginning. */
import { SeededRandom } from "../../support/sim/index.ts";

/**
 * A day has a quiet beginning, and then slots. In each slot, each job may have a trouble and an
 * incident.
 */
const quietSeconds = 900;
const slotSeconds = 1_620;
const slots = 4;
export const daySeconds = quietSeconds + slots * slotSeconds;

const common = ["none", "rollout", "backlog", "backlog and another rule", "new interval"] as const;
const scraped = [...common, "scraper restart", "scraper restart", "flapping", "flapping"] as const;
const pushed = [...common, "collector restart", "collector restart"] as const;
/** The ways from a job's pods to the aggregator, and what happens on each. */
const troubles = {
  "one scraper": scraped,
  "sharded scrapers": [...scraped, "backlog of one"],
  "HA pair": [...scraped, "backlog of one"],
  "one collector": pushed,
  "two collectors": pushed,
  deltas: pushed,
} as const;
type Path = keyof typeof troubles;

interface Period {
  readonly from: number;
  readonly to: number;
}

export interface Slot extends Period {
  readonly trouble: Period & {
    readonly kind: (typeof troubles)[Path][number];
    /** The scraper or collector that restarts or has a backlog. */
    readonly sender: number;
    /** So many times as fast as real time, a backlog is delivered. */
    readonly speed: number;
    /** How many pods flap, and the share of scrapes that they respond to. */
    readonly pods: number;
    readonly responds: number;
  };
  /**
   * Factors of the usual traffic and queue, and the job's share of errors, which come from so many
   * pods.
   */
  readonly incident:
    | (Period & Readonly<Record<"traffic" | "queue" | "errors" | "pods", number>>)
    | undefined;
}

export interface Job {
  readonly name: string;
  readonly path: Path;
  readonly senders: number;
  readonly pods: number;
  /** Requests a second, of all pods together. */
  readonly traffic: number;
  readonly scrapeSeconds: number;
  /** The rule's first interval. The trouble "new interval" switches between 30 and 60 seconds. */
  readonly ruleSeconds: number;
  /** How far the clock of an HA pair's second scraper is ahead. */
  readonly skewSeconds: number;
  /** What the rule's `record` puts before the metrics' names; empty if it keeps them. */
  readonly prefix: string;
  readonly slots: readonly Slot[];
}

/** The tenants are at their limit of series, and their data are read through Prometheus. */
export const receivers = [
  "Prometheus",
  "VictoriaMetrics",
  "full tenant",
  "full tenant with a budget",
] as const;
export type Receiver = (typeof receivers)[number];

export function drawReceiver(seed: number): Receiver {
  const random = new SeededRandom(BigInt(seed)).split("receiver");
  return random.chance(0.6) ? "Prometheus" : random.pick(receivers);
}

export function drawJobs(seed: number): readonly Job[] {
  return ["cart", "mail", "shop"].map((name) => {
    const random = new SeededRandom(BigInt(seed)).split(name);
    const path = random.pick([...(Object.keys(troubles) as Path[]), "sharded scrapers" as const]);
    const senders = path.startsWith("one") || path === "deltas" ? 1 : 2;
    const pods = random.between(3, 10);
    return {
      ...{ name, path, senders, pods, traffic: random.pick([30, 100, 1_000]) },
      scrapeSeconds: random.pick([15, 15, 30, 30, 60, 60, 120]),
      ruleSeconds: random.pick([30, 60]),
      skewSeconds: path === "HA pair" ? random.pick([0, 0, 2, 60]) : 0,
      slots: Array.from({ length: slots }, (_, at) =>
        drawSlot(random, quietSeconds + at * slotSeconds, { path, senders, pods }),
      ),
      prefix: random.chance(0.15) ? "job:" : "",
    };
  });
}

function drawSlot(
  random: SeededRandom,
  begin: number,
  { path, senders, pods }: Pick<Job, "path" | "senders" | "pods">,
): Slot {
  const kind = random.pick<Slot["trouble"]["kind"]>(troubles[path]);
  const from = begin + random.between(60, 120);
  const lengths = { "scraper restart": [30, 280], "collector restart": [5, 60] } as const;
  const [least, most] = lengths[kind as keyof typeof lengths] ?? [120, 600];
  const trouble = {
    ...{ kind, from, to: from + random.between(least, most), sender: random.nextInt(senders) },
    ...{ speed: random.between(4, 30), pods: random.between(1, Math.floor(pods / 2)) },
    responds: random.between(30, 70) / 100,
  };
  const start = random.pick([from, trouble.to, random.between(begin, trouble.to + 60)]);
  const errors = random.between(7, 15) / 100;
  const incident = {
    ...{ from: start, to: start + random.between(240, 480), traffic: 1, queue: 1, errors: 0, pods },
    ...random.pick([
      { errors },
      { errors, traffic: 0.5 },
      // Pods that are too busy to be scraped also fail their requests.
      { errors: Math.min(errors, trouble.pods / pods), pods: trouble.pods },
      { traffic: random.between(20, 50) / 100 },
      { traffic: random.between(19, 30) / 10 },
      { queue: random.between(4, 10) },
    ]),
  };
  const slot = { from: begin, to: begin + slotSeconds, trouble };
  return { ...slot, incident: random.chance(0.75) ? incident : undefined };
}

export function isIn(period: Period | undefined, second: number): boolean {
  return period !== undefined && period.from <= second && second < period.to;
}
