/** What an operator does to running aggregators: changes of the rules and of the placement. */
import {
  addInstances,
  type NewInstance,
  type Placement,
  PlacementError,
  PlacementStore,
  presencePrefix,
  removeInstances,
  replaceInstances,
  type SwitchOptions,
} from "@quorate/placement";
import type { SeededRandom } from "../../support/sim/index.ts";
import { ChangeUnknownError, RuleStore, RuleStoreError } from "@quorate/rule-store";
import { parseRules, planChanges, RuleChangeError } from "@quorate/rules";

import { layoutAt } from "../../../packages/placement/src/layout.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import type { AggregatorReplica } from "./aggregator-replica.ts";
import { scrapedMetrics } from "./aggregator-sender.ts";
import {
  budgetShare,
  explodingJob,
  namespace,
  rollingJob,
  prefix,
  ruleKeys,
  windowMillis,
} from "./aggregator-settings.ts";
import { isTrouble, pause } from "./pacing.ts";
import type { Surroundings } from "./workload.ts";

/** What differs between versions of the rules. */
export interface RuleChoices {
  /** The aggregation of the gauge `cache_hit_ratio`. */
  readonly type: "Sum" | "Max";
  /** The end of the name of each result. Another name is usually in another shard. */
  readonly suffix: string;
}

/** What all versions have in common. */
export interface FixedChoices {
  readonly hasBudget: boolean;
  /** The counters whose rules have `gaps: keep-total`. */
  readonly keptTotals: readonly string[];
  /**
   * Whether totals have the names of their inputs in place of the suffix `all`, and so can have
   * companions.
   */
  readonly keepsNames: boolean;
}

const counters: readonly string[] = scrapedMetrics.slice(0, 2);

export class AggregatorOperator {
  readonly fixed: FixedChoices;
  readonly #surroundings: Surroundings;
  readonly #machine: ClientMachine;
  readonly #rules: RuleStore;
  readonly #placements: PlacementStore;

  /** @param options - `leadMillis` is the time between a change and its cut-over. */
  constructor(
    surroundings: Surroundings,
    machine: ClientMachine,
    { leadMillis, hasBudget }: { readonly leadMillis: number; readonly hasBudget: boolean },
  ) {
    const random = surroundings.random.split("gaps");
    this.fixed = {
      hasBudget,
      keptTotals: counters.filter(() => random.chance(0.25)),
      keepsNames: random.chance(0.9),
    };
    this.#surroundings = surroundings;
    this.#machine = machine;
    this.#rules = new RuleStore(machine.client, {
      keys: ruleKeys,
      propagationDelayMillis: leadMillis,
    });
    this.#placements = new PlacementStore(machine.client, { prefix, windowMillis, leadMillis });
  }

  async makeRules(): Promise<void> {
    const [document = {}] = parseRules(rulesWith({ type: "Sum", suffix: "all" }, this.fixed));
    const edit = (present: Parameters<typeof planChanges>[0]) => planChanges(present, document);
    await this.#insist(async () => {
      const { namespaces } = await this.#rules.namespaces();
      if (namespaces.length === 0)
        await this.#rules.createNamespace(namespace, { author: "operator" });
      await this.#rules.change(namespace, edit, { author: "operator", cutoverNanos: 1n });
    });
  }

  /** Changes the rules now and then, in half of the runs. */
  async changeRules(choose: (random: SeededRandom) => RuleChoices): Promise<void> {
    const { signal, world } = this.#surroundings;
    const random = this.#surroundings.random.split("rules");
    if (random.chance(0.5)) return;
    while (!signal.aborted) {
      await pause(this.#machine.timers, random.between(1_000, 10_000), signal);
      const choices = choose(random);
      const [document = {}] = parseRules(rulesWith(choices, this.fixed));
      try {
        await this.#rules.change(namespace, (present) => planChanges(present, document), {
          author: "operator",
        });
        world.trace(`the rules change to ${JSON.stringify(choices)}`);
      } catch (error) {
        // An earlier change is still on its way.
        const isRefused = error instanceof RuleChangeError || error instanceof RuleStoreError;
        if (!isRefused && !(error instanceof ChangeUnknownError) && !isTrouble(error)) throw error;
      }
    }
  }

  /** Divides replicas that have not started into shard sets of `size`. */
  place(replicas: readonly AggregatorReplica[], size: number): Promise<void> {
    const options = { shards: Math.max(16, 2 * replicas.length), replicas: size };
    return this.#insist(async () => {
      if ((await this.#placements.get()) === undefined)
        await this.#placements.create(replicas.map(toInstance), options);
    });
  }

  /** Writes the keys by which routers find the replicas while there is no placement. */
  register(replicas: readonly AggregatorReplica[]): Promise<void> {
    return this.#insist(async () => {
      for (const { name: id, url } of replicas)
        await this.#machine.client.put(presencePrefix(prefix) + id, JSON.stringify({ id, url }));
    });
  }

  /**
   * Divides the replicas into shard sets unless they are, and has sets and single replicas go and
   * come back.
   */
  async changePlacement(replicas: readonly AggregatorReplica[]): Promise<void> {
    const { signal, world } = this.#surroundings;
    const random = this.#surroundings.random.split("placement");
    const store = this.#placements;
    const change = (present: Placement, options: SwitchOptions): Placement => {
      const sets = random.shuffle([...layoutAt(present, Infinity).members.values()]);
      const others = replicas.filter(({ name }) => !sets.flat().includes(name)).map(toInstance);
      const [set = []] = sets;
      if (others.length >= present.replicas)
        return addInstances(present, others.slice(0, present.replicas), options);
      if (others.length === 0 || random.chance(0.5)) return removeInstances(present, set, options);
      return replaceInstances(present, [random.pick(set)], others, options);
    };
    while (!signal.aborted) {
      await pause(this.#machine.timers, random.between(100, 8_000), signal);
      try {
        if ((await store.get()) !== undefined)
          world.trace(describe((await store.change(change)).placement));
        // Who has nothing yet finds nobody in a new set who has.
        else if (replicas.every(({ isReady, hasSetSent }) => isReady && hasSetSent))
          await store.create(replicas.slice(0, 4).map(toInstance), { shards: 16 });
      } catch (error) {
        // A set that is still leaving comes back as a whole or not at all.
        if (!(error instanceof PlacementError) && !isTrouble(error)) throw error;
      }
    }
  }

  async #insist(attempt: () => Promise<void>): Promise<void> {
    for (;;) {
      try {
        return await attempt();
      } catch (error) {
        const isRefused = error instanceof RuleStoreError || error instanceof PlacementError;
        if (!isRefused && !isTrouble(error)) throw error;
        await pause(this.#machine.timers, 100);
      }
    }
  }
}

/** The shard sets once all moves are over, and the time of the last move. */
function describe(placement: Placement): string {
  const sets = [...layoutAt(placement, Infinity).members].map(
    ([set, ids]) => `${set}: ${ids.join()}`,
  );
  const times = placement.instances.flatMap(({ shards }) =>
    shards.map((each) => each.cutoverMillis),
  );
  return `from ${Math.max(...times)} the shard sets are ${sets.join("; ")}`;
}

function toInstance({ name, url }: AggregatorReplica): NewInstance {
  return { id: name, url, isolationGroup: name };
}

/** Rules that make sums of all pods of a service. */
function rulesWith(
  { type, suffix }: RuleChoices,
  { hasBudget, keptTotals, keepsNames }: FixedChoices,
): string {
  const rules = scrapedMetrics.map((name) => {
    const aggregation = [name === "cache_hit_ratio" ? type : "Sum"];
    const keepsName = keepsNames && suffix === "all" && counters.includes(name);
    const newName = keepsName ? name : `${name}:${suffix}`;
    const pipeline = [{ rollup: { newName, groupBy: ["service"], aggregation } }];
    const targets = [{ pipeline, storagePolicies: [`${windowMillis / 1_000}s:2d`] }];
    const gaps = keptTotals.includes(name) ? "keep-total" : undefined;
    return { name, filter: `__name__:${name} service:*`, targets, gaps };
  });
  const budgets = [
    { name: "tight", match: `{job="${explodingJob}"}`, share: budgetShare },
    // The share leaves room for markers that are overtaken, or lost with a sender's queue.
    { name: "rolling", match: `{job="${rollingJob}"}`, share: 2 * budgetShare },
    // Pods and results stay within this one, and so must lose nothing.
    { name: "roomy", match: `{service!=""}`, share: 5_000 },
  ];
  return JSON.stringify({ rollupRules: rules, ...(hasBudget && { budgets }) });
}
