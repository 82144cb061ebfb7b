/** Writers that change metric rules at the same time, and readers of them, judged by R4 and R5. */
import { EtcdError } from "@quorate/client";
import {
  ChangeUnknownError,
  Matcher,
  RuleConflictError,
  RuleStore,
  RuleStoreError,
  type RuleEdit,
} from "@quorate/rule-store";
import { RuleChangeError, type MappingDefinition } from "@quorate/rules";

import {
  checkRuleChanges,
  checkRuleReaders,
  describeNamespaces,
} from "../checkers/rules-checker.ts";
import type { RuleChangeRecord, RuleReader, SeenRules } from "../history/rules-history.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import { isTrouble, pause, untilServed } from "./pacing.ts";
import type { Surroundings, Workload } from "./workload.ts";

const namespaces = ["api", "web"] as const;
/** Few, so that writers meet. */
const ruleNames = ["a", "b", "c", "d"] as const;
/** Small, so that history is cut short as well. */
const options = { propagationDelayMillis: 10, maxRuleSetBytes: 1_000, maxNotes: 20 };
/** A silent member is noticed by its connection after 15 s. */
const caughtUpMillis = 35_000;
/** The time within which a reader that has caught up must see a change. */
const withinMillis = 1_000;

export const rulesWorkload: Workload = async (surroundings) => {
  const { world, connect, count, nowMillis } = surroundings;
  const changes: RuleChangeRecord[] = [];
  const operator = connect("operator");
  const store = new RuleStore(operator.client, options);
  const readers = count(2, 3).map((place) => follow(surroundings, `reader ${place}`));
  for (const name of namespaces) {
    await untilMade(operator, () => store.createNamespace(name, { author: "operator" }));
  }
  await Promise.all([
    ...[0, 1, 2, 3].map((place) => write(surroundings, `writer-${place}`, changes)),
    disturb(surroundings, operator),
  ]);
  const finish = async (token: string): Promise<number> => {
    const edit = setRule("last", token);
    const change = async () => {
      try {
        return await store.change("web", edit, { author: "operator" });
      } catch (error) {
        // The same change once more does no harm.
        throw error instanceof ChangeUnknownError ? error.cause : error;
      }
    };
    return (await untilServed("change of rules", operator, change, nowMillis)).revision;
  };
  const settled = await finish("settled");
  const end = nowMillis() + caughtUpMillis;
  const isBehind = (): boolean =>
    readers.some(({ matcher }) => (matcher.view?.revision ?? 0) < settled);
  while (isBehind() && nowMillis() < end) await pause(operator.timers, 50);
  const revision = await finish("last");
  await pause(operator.timers, withinMillis + 100);
  for (const { matcher } of readers) matcher.close();
  return (truth) => {
    checkRuleChanges(changes, truth, world.coverage);
    checkRuleReaders(readers, { revision, withinMillis }, truth, world.coverage);
  };
};

/** A reader that notes everything it shows. */
function follow(
  { connect, nowMillis }: Surroundings,
  name: string,
): RuleReader & { readonly matcher: Matcher } {
  const seen: SeenRules[] = [];
  const matcher = new Matcher(connect(name).client, {
    onChange: ({ revision, namespaces: list, ruleSets }) => {
      const revisions = [...ruleSets].map(([key, each]) => [key, each.revision] as const);
      seen.push({
        ...{ atMillis: nowMillis(), revision, namespaces: describeNamespaces(list) },
        ruleSets: new Map(revisions),
      });
    },
  });
  return { name, seen, matcher };
}

/** Changes one rule after the other. */
async function write(
  { connect, signal, random: all }: Surroundings,
  author: string,
  changes: RuleChangeRecord[],
): Promise<void> {
  const { client, timers } = connect(author);
  const random = all.split(author);
  const store = new RuleStore(client, options);
  const pauseMillis = random.pick([50, 200, 1_000]);
  for (let number = 1; !signal.aborted; number += 1) {
    const namespace = random.pick(namespaces);
    const token = `${author}-${number}`;
    const edit = setRule(random.pick(ruleNames), token);
    const note = (outcome: RuleChangeRecord["outcome"], revision: number): void => {
      changes.push({ author, namespace, token, outcome, revision });
    };
    try {
      const { revision } = await store.change(namespace, edit, { author, scheduled: "replace" });
      note("made", revision);
    } catch (error) {
      if (error instanceof ChangeUnknownError) note("unknown", 0);
      else if (error instanceof RuleConflictError || isTrouble(error)) note("refused", 0);
      else throw error;
    }
    await pause(timers, random.between(0, pauseMillis), signal);
  }
}

/** Sets the filter of a rule, and adds it if there is none of that name. */
function setRule(name: string, token: string): RuleEdit {
  return ({ mappingRules }) => {
    const known = mappingRules.find(({ snapshots }) => snapshots.at(-1)?.name === name);
    const rule: MappingDefinition = {
      ...{ name, filter: `token:${token}`, tags: [] },
      ...{ aggregations: [], storagePolicies: [], dropPolicy: "drop_must" },
    };
    return known === undefined
      ? [{ kind: "mapping", op: "add", rule }]
      : [{ kind: "mapping", op: "change", id: known.uuid, rule }];
  };
}

/**
 * Forgets history now and then, which overtakes readers that are cut off; and a namespace comes and
 * goes, sometimes with its key, so that its versions begin again.
 */
async function disturb({ signal, random: all }: Surroundings, { client, timers }: ClientMachine) {
  const random = all.split("disturbances");
  const store = new RuleStore(client, options);
  const author = { author: "operator" };
  const acts: readonly (() => Promise<unknown>)[] = [
    async () => client.compact((await client.range("any")).revision),
    () => store.createNamespace("guest", author),
    () => store.deleteNamespace("guest", author),
    () => client.delete(`${store.keys.ruleSetPrefix}guest`),
  ];
  while (!signal.aborted) {
    await pause(timers, random.between(100, 3_000), signal);
    try {
      await random.pick(acts)();
    } catch (error) {
      const isCompacted = error instanceof EtcdError && error.code === "compacted";
      const isRefused = error instanceof RuleStoreError || error instanceof RuleChangeError;
      if (!isCompacted && !isRefused && !isTrouble(error)) throw error;
    }
  }
}

/** Repeats the creation of a namespace until it is there. */
async function untilMade({ timers }: ClientMachine, create: () => Promise<unknown>): Promise<void> {
  for (;;) {
    try {
      await create();
      return;
    } catch (error) {
      // It is there after an attempt that nobody confirmed.
      if (error instanceof RuleChangeError || error instanceof RuleConflictError) return;
      if (!isTrouble(error) && !(error instanceof ChangeUnknownError)) throw error;
      await pause(timers, 100);
    }
  }
}
