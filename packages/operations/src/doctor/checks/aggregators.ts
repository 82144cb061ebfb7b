/** Checks that aggregators run and that their results arrive. */
import {
  type AggregatorStatus,
  presencePrefix,
  workerShardSets,
  workersOf,
} from "@quorate/placement";
import { parseDuration } from "@quorate/platform";
import { counted } from "../../text/counted.ts";
import { shellWord } from "../../text/untrusted.ts";
import type { AggregatorFacts } from "../facts/aggregators.ts";
import type { Facts } from "../facts/gather.ts";
import { type Finding, step, findingIfAny } from "../finding.ts";
import { roughDuration, timeOf } from "../wording.ts";
import { checkCapacity } from "./capacity.ts";
import { checkPassedSeries } from "./passed-series.ts";
import { checkReplicas, recentMillis } from "./replicas.ts";
import { checkSavings } from "./savings.ts";

/** The alert `QuorateAggregatorReceiverStale` has the same threshold. */
const minLagSeconds = 30;

const showStatus = "quoratectl aggregator status";

const remedies: Readonly<Record<string, string>> = {
  late: "senders are too slow, or the rule needs a lateness",
  future: "a sender's clock is ahead",
  duplicate: "two senders write the same series",
  outOfOrder: "a sender's clock was set back",
  tooManySeries: "narrow the rules, or raise --max-series",
  notSummed: "rules can only sum native histograms",
};

/** Findings about the instances of the aggregator. A cluster that never had one has none. */
export function checkAggregators({ aggregators, nowMillis }: Facts): readonly Finding[] {
  if ("error" in aggregators) return [];
  const all = aggregators.instances.flatMap(({ status }) => status ?? []);
  // The first instance may still be starting.
  if (!aggregators.isUsed) return [...checkDown(aggregators), ...checkReplicas(all, nowMillis)];
  const leaders = all.filter(({ state }) => state === "leader");
  // The status has no field for this, only the words of `Leadership`.
  const isOverloaded = leaders.some(({ windowsWaitFor }) =>
    windowsWaitFor?.includes("more slowly"),
  );
  return [
    ...checkLeaders(aggregators, all),
    ...checkDown(aggregators),
    ...checkReceivers(leaders, nowMillis),
    ...checkReplicas(all, nowMillis),
    ...checkCapacity(all),
    ...checkPassedSeries(leaders),
    ...checkSavings(leaders),
    ...findingIfAny(
      [...leaders.flatMap((each) => overdueOf(each, nowMillis)), ...leaders.flatMap(lagOf)],
      {
        code: "aggregator-lagging",
        severity: "warning",
        summary: "Results or pass-through samples are late, so alerts that read them may be wrong.",
        steps: [
          step("See the queue, and what it waits for:", showStatus),
          ...(isOverloaded ? [step("Give it a core of its own, --workers, or more shards.")] : []),
        ],
      },
    ),
    ...findingIfAny(leaders.flatMap(lateSendersOf), {
      code: "sender-late",
      severity: "warning",
      summary: "Senders deliver old samples. The results that they feed wait for them.",
      steps: [
        step(
          "After an outage they catch up by themselves. Otherwise check their clocks and their queues for remote write.",
        ),
      ],
    }),
    ...findingIfAny(
      all.flatMap((status) => rejectionsOf(status, nowMillis)),
      {
        code: "samples-rejected",
        severity: "warning",
        summary: "Aggregators reject samples, which are missing from the results.",
        steps: [
          step(
            "The senders' logs name the series. To see which rules match one:",
            "quoratectl rules explain SERIES",
          ),
        ],
      },
    ),
    ...findingIfAny(all.flatMap(problemsOf), {
      code: "aggregator-misconfigured",
      severity: "warning",
      summary: "Aggregators report problems with their settings, rules, placement or disk.",
      steps: [step("Their logs say more. For all that they report:", `${showStatus} -o json`)],
    }),
  ];
}

function checkLeaders(
  { instances, missing, prefix }: AggregatorFacts,
  all: readonly AggregatorStatus[],
): readonly Finding[] {
  // A follower that is cut off from the store knows no leader, although there may be one.
  const led = new Set(all.flatMap(({ shardSet, state }) => (state === "leader" ? [shardSet] : [])));
  const leaderless = new Set([
    ...missing.map(({ shardSet }) => `${nameOf(shardSet)}: none of its instances runs`),
    ...all.flatMap(({ shardSet, state, leader }) =>
      shardSet !== null && !led.has(shardSet) && state !== "starting" && leader === null
        ? `${nameOf(shardSet)}: its instances know no leader`
        : [],
    ),
  ]);
  const start = step(
    "Start the instances. Only one that is in sync and reaches the store can lead. Then:",
    showStatus,
  );
  const forget = step(
    "If you run none any more:",
    `quoratectl del --prefix ${shellWord(prefix, "PREFIX")}`,
  );
  return findingIfAny([...leaderless], {
    code: "aggregator-no-leader",
    severity: "critical",
    summary: "No aggregator leads, so no results are sent.",
    steps: instances.length > 0 ? [start] : [start, forget],
  });
}

/** Users of `--workers` never see the numbers of their shard sets. */
function nameOf(shardSet: number): string {
  const workers = workersOf(shardSet);
  if (workers === 1) return `shard set ${shardSet}`;
  return `worker ${workerShardSets(workers).indexOf(shardSet) + 1} of --workers ${workers}`;
}

function checkDown({ instances, placedIds, prefix }: AggregatorFacts): readonly Finding[] {
  const down = [
    ...instances.flatMap(({ id, url, error }) =>
      error === undefined ? [] : `${JSON.stringify(id ?? url)}: ${error}`,
    ),
    ...placedIds.flatMap((id) =>
      instances.some((each) => each.id === id)
        ? []
        : `${JSON.stringify(id)} is in the placement, but does not run`,
    ),
  ];
  const gone = instances.flatMap(({ id, shardSet, error }) =>
    error === undefined || id === undefined || shardSet !== undefined
      ? []
      : `quoratectl del ${shellWord(presencePrefix(prefix) + id, "KEY")}`,
  );
  const forget = "One that is gone for good is forgotten after a day, or at once by:";
  return findingIfAny(down, {
    code: "aggregator-down",
    severity: "warning",
    summary: "Aggregators do not respond.",
    steps: [
      step(
        "Start them before their replicas fail, too, or check their --advertise-url. With --workers, each worker has one of the ports after that. Then:",
        showStatus,
      ),
      ...(gone.length === 0 ? [] : [step(forget, ...gone.slice(0, 3))]),
    ],
  });
}

function checkReceivers(
  leaders: readonly AggregatorStatus[],
  nowMillis: number,
): readonly Finding[] {
  const receivers = leaders.flatMap((leader) => leader.receivers);
  const failing = receivers.flatMap(({ url, isFailing, lastError }) =>
    isFailing ? `${url}: ${lastError?.reason}` : [],
  );
  const rejecting = receivers.flatMap(
    ({ url, isFailing, lastError, accepted = 0, refused = {} }) => {
      const count = Object.values(refused).reduce((sum, each) => sum + each, 0);
      if (
        isFailing ||
        count === 0 ||
        lastError === undefined ||
        nowMillis - lastError.atMillis > recentMillis
      )
        return [];
      const causes = Object.entries(refused).flatMap(([cause, n]) =>
        n > 0 ? `${cause}: ${n}` : [],
      );
      return `${url} has rejected ${count} of ${count + accepted} (${causes.join(", ")}); its last error: ${lastError.reason}`;
    },
  );
  return [
    ...findingIfAny(failing, {
      code: "receiver-failing",
      severity: "critical",
      summary:
        "A receiver accepts no results, of one tenant or of all. When the queue is full, its oldest are dropped if others are served; otherwise senders must retry.",
      steps: [
        step(
          "Repair the receiver, or correct the aggregators' --remote-write-url. Then see the queue shrink:",
          showStatus,
        ),
      ],
    }),
    ...findingIfAny(rejecting, {
      code: "results-rejected",
      severity: "warning",
      summary: "A receiver rejects results, which are lost there.",
      steps: [
        step(
          "Just after an outage or a restore, samples that are out of order may be repeats, which it already has.",
        ),
        step(
          "A rule may make series that the receiver already gets otherwise:",
          "quoratectl rules history",
        ),
      ],
    }),
  ];
}

/** The doctor's own clock gives the age, because the leader's may be the cause. */
function overdueOf(
  { id, shardSet, receivers }: AggregatorStatus,
  nowMillis: number,
): readonly string[] {
  return receivers.flatMap(({ url, freshness = [] }) =>
    freshness.flatMap(({ kind, overdueSeconds, cause, ageSeconds, ...times }) => {
      const { newestMillis = nowMillis, usualAgeSeconds = 0 } = times;
      const trueAgeSeconds = (nowMillis - newestMillis) / 1_000;
      const seconds = Math.max(overdueSeconds, trueAgeSeconds - usualAgeSeconds);
      if (seconds <= minLagSeconds) return [];
      const skewSeconds = trueAgeSeconds - (ageSeconds ?? trueAgeSeconds);
      const clock = `the clock of ${JSON.stringify(id)} is behind this machine's`;
      const why = skewSeconds > seconds / 2 ? clock : (cause ?? clock);
      return `${nameOf(shardSet ?? 0)} is ${roughDuration(seconds * 1_000)} late with ${kind} for ${url}: ${why}`;
    }),
  );
}

function lateSendersOf({ shardSet, lateSenders = [] }: AggregatorStatus): readonly string[] {
  return lateSenders.map(
    ({ sender, behindSeconds }) =>
      `${JSON.stringify(sender)} is ${roughDuration(behindSeconds * 1_000)} behind at ${nameOf(shardSet ?? 0)}`,
  );
}

function lagOf({ id, windows = [], windowsWaitFor }: AggregatorStatus): readonly string[] {
  const reason = windowsWaitFor === undefined ? "" : `: ${windowsWaitFor}`;
  return windows.flatMap(({ window, lagSeconds }) =>
    lagSeconds > Math.max(minLagSeconds, (2 * (parseDuration(window) ?? 0)) / 1_000)
      ? `${JSON.stringify(id)}: windows of ${window} are ${roughDuration(lagSeconds * 1_000)} late${reason}`
      : [],
  );
}

function rejectionsOf(status: AggregatorStatus, nowMillis: number): readonly string[] {
  const { id, refusedSamples = {}, lastRefusedMillis = {}, passed = [] } = status;
  const isCounted = passed.some(({ cause }) => cause === "series_limit");
  return Object.entries(lastRefusedMillis).flatMap(([cause, atMillis]) => {
    // Budgets, and series that a rule leaves alone, have findings of their own.
    if (cause === "overBudget" || (cause === "tooManySeries" && isCounted)) return [];
    if (cause === "repeated" || nowMillis - atMillis > recentMillis) return [];
    const samples = counted(refusedSamples[cause] ?? 0, "sample");
    const label = cause.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
    const remedy = Object.hasOwn(remedies, cause) ? `: ${remedies[cause]}` : "";
    return `${JSON.stringify(id)} has rejected ${samples} as ${label}, the last at ${timeOf(atMillis)}${remedy}`;
  });
}

function problemsOf(status: AggregatorStatus): readonly string[] {
  const { id, shardSet, state, storeProblem, sameIdAt = [], warnings = [], rules } = status;
  if (state === "starting") return [];
  const lost = rules?.lost?.namespaces ?? [];
  return [
    ...(shardSet === null ? ["the placement does not have its id"] : []),
    ...(storeProblem === undefined ? [] : [`it takes no samples: ${storeProblem}`]),
    ...sameIdAt.map((url) => `${url} has the same id`),
    ...lost.map(
      (name) => `the store has lost the rules of ${JSON.stringify(name)}; apply them again`,
    ),
    ...(rules?.unreadable ?? []).map(
      ({ key, problem }) => `it cannot read ${key === "" ? "rules" : key}: ${problem}`,
    ),
    ...warnings,
  ].map((problem) => `${JSON.stringify(id)}: ${problem}`);
}
