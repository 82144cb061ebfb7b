/**
 * Makes the next version of a rule file.
 *
 * 1. `suggest`'s own rules are loosened or removed until they break no reader. That needs no series,
 *    and so also works behind the rules.
 * 2. Rules are suggested as if only the hand-written ones were in force, and replace own rules
 *    where that saves enough.
 * 3. A replacement is withdrawn if, beside the rules that stay, it is invalid or breaks a reader.
 */
import { isDeepStrictEqual } from "node:util";
import { predict } from "@quorate/planner";
import {
  admitsName,
  type CommentedRule,
  type Conflict,
  type Maintained,
  MaintainedRules,
  type PlacedExpression,
  type OwnRule,
  ownThinningMillis,
  placeOf,
  type Revision,
  reviseRules,
  reviseThinning,
  RuleYield,
} from "@quorate/rule-tools";
import {
  type AggregationDefinition,
  defaultNamespace,
  type Metric,
  parseSelector,
  planChanges,
  validateRules,
} from "@quorate/rules";
import { OperationError } from "../io/operation-error.ts";
import { placedRules, type RulesByNamespace } from "../readers/reader-check.ts";
import { type LabelTest, resultTest } from "../readers/supposed-inputs.ts";
import type { StoredRules } from "../rules/namespaces.ts";
import { changedRuleSet, emptyRuleSet } from "../rules/planned-change.ts";
import type { RuleFile } from "../rules/rule-file.ts";
import { firstOf } from "../text/listed.ts";
import { checkRules } from "./conflicts.ts";
import { loadedQueryOffset } from "./loaded-rules.ts";
import { compileFiles } from "./rule-source.ts";
import { StoredSavings } from "./stored-savings.ts";
import { suggest, type Suggestions, type SuggestRequest } from "./suggest.ts";
import { ThinningCheck } from "./thinning-check.ts";

/** The input of {@link maintainRules}. */
export interface MaintainRequest extends Omit<SuggestRequest, "stored"> {
  readonly text: string;
  /** The rules of the text. */
  readonly files: readonly RuleFile[];
}

type Rules = readonly AggregationDefinition[];
type Mend = Omit<NonNullable<OwnRule["mend"]>, "yield">;
/** Finds the conflicts of the file, if it had these rules in place of `suggest`'s own. */
type Check = (own: Rules) => readonly Conflict[];

const shownReaders = 3;
/** A rule that still breaks a reader after so many mends is removed. */
const maxMends = 3;

/** @throws {@link OperationError} if rules are to be added to a file that has no place for them. */
export async function maintainRules(
  request: MaintainRequest,
): Promise<Maintained & Pick<Suggestions, "warnings">> {
  const { text, files, settings, sources } = request;
  const file = new MaintainedRules(text);
  const thinningMillis = ownThinningMillis(text);
  const written = handWritten(files, file.own, thinningMillis !== undefined);
  const queryOffsetMillis =
    request.options.queryOffsetMillis ?? (await loadedQueryOffset(sources.prometheus));
  const options = { ...request.options, queryOffsetMillis, thinningMillis };
  const timing = { ...options, latenessMillis: settings.latenessMillis };
  const present = file.own.map(({ rule }) => rule);
  const expressions = expressionsFor(present, request);
  const checkWith = (isSeen?: LabelTest): Check => {
    const checked = new Map<string, readonly Conflict[]>();
    return (own) =>
      checked.getOrInsertComputed(
        JSON.stringify(own),
        () => checkRules(joined(written, own), expressions, { timing, isSeen }).conflicts,
      );
  };
  const supposed = mendsOf(present, checkWith());
  const mended = present.flatMap((rule) => (supposed.get(rule.name) ?? { rule }).rule ?? []);
  const counter = new OwnCounter(present, mended, request);
  const advice = await suggest({ ...request, options, stored: asStored(written), own: counter });
  const check = checkWith((metric, label) => counter.labelsOf([metric]).has(label));
  const mends = mendsOf(present, check);
  const own = file.own.map((each): OwnRule => {
    const mend = mends.get(each.rule.name);
    const next = mend?.rule && counter.yieldOf(mend.rule);
    return {
      ...each,
      yield: counter.yieldOf(each.rule),
      ...(mend && { mend: { ...mend, yield: next } }),
    };
  });
  const labelsOf = (names: readonly string[]): ReadonlySet<string> => counter.labelsOf(names);
  // A receiver also has what hand-written rules record. No rule gets those series.
  const isRecorded = resultTest(placedRules(written));
  const fresh = advice.suggestions.filter(({ names }) => !names.some(isRecorded));
  let choices = reviseRules(own, fresh, labelsOf, options.leastSaving);
  for (;;) {
    const chosen = choices.map(({ better, needed }) => (better ? [better] : needed));
    const named = withFreeNames(chosen, present, written);
    const revisions = named.flat();
    const next = revised(present, revisions);
    const conflicts = check(next);
    const faulty = new Set([...conflicts.map(({ rule }) => rule.name), ...invalid(written, next)]);
    const isWithdrawn = (index: number): boolean =>
      choices[index]?.better !== undefined &&
      named[index]?.[0]?.after.some(({ rule }) => faulty.has(rule.name)) === true;
    if (choices.some((_, index) => isWithdrawn(index))) {
      choices = choices.map((each, index) => (isWithdrawn(index) ? { needed: each.needed } : each));
      continue;
    }
    if (!file.takesRules && revisions.some(({ action }) => action === "add"))
      throw new OperationError(
        "invalid-input",
        'Cannot add rules to the file: it is JSON, or has its rules in brackets; expected YAML with a "- " before each rule',
      );
    const edited = file.edited(revisions);
    const thinned = advice.thinning && reviseThinning(edited, advice.thinning);
    return {
      text: thinned?.text ?? edited,
      changes: [
        ...revisions.map(({ action, name, reason, savedSeries }) => ({
          action,
          name,
          reason,
          savedSeries,
        })),
        ...(thinned?.changes ?? []),
      ],
      findings: [
        ...findingsOf(conflicts, advice),
        ...thinningFindings(joined(written, next), expressions, options.scrapeIntervalMillis),
      ],
      warnings: advice.warnings,
    };
  }
}

/** Counts what `suggest`'s own rules do to the series, as they are and after their mends. */
class OwnCounter {
  readonly #versions;
  readonly #options;
  readonly #labels = new Map<string, Set<string>>();
  readonly #ruleNames = new Map<string, string>();

  constructor(present: Rules, mended: Rules, { settings }: MaintainRequest) {
    const changed = mended.filter((rule) => !present.includes(rule));
    this.#versions = [present, changed].map((aggregationRules) => {
      const file = { namespace: defaultNamespace, rules: { aggregationRules }, text: undefined };
      return { aggregationRules, rules: compileFiles([file]).rules, savings: new StoredSavings() };
    });
    this.#options = { ...settings, storagePolicies: [], passesOriginals: true, atMillis: 1 };
  }

  add(metric: Metric, type: Parameters<typeof predict>[3]): string | undefined {
    const labels = this.#labels.getOrInsertComputed(metric.name, () => new Set());
    for (const { name } of metric.labels) labels.add(name);
    let stated: string | undefined;
    for (const { aggregationRules, rules, savings } of this.#versions) {
      if (aggregationRules.length === 0) continue;
      const prediction = predict(rules, metric, this.#options, type);
      savings.add(metric, prediction, type);
      const rule = prediction.aggregations[0]?.snapshot;
      if (rule !== undefined) this.#ruleNames.set(metric.name, rule.name);
      stated ??= rule?.options?.inputType;
    }
    return stated;
  }

  isResult(name: string): boolean {
    const rule = this.#ruleNames.get(name) ?? "";
    return this.#versions[0]?.savings.yields.get(rule)?.seesInputs === false;
  }

  yieldOf(rule: AggregationDefinition): RuleYield {
    const version = this.#versions.find(({ aggregationRules }) =>
      aggregationRules.some((each) => each.name === rule.name && isDeepStrictEqual(each, rule)),
    );
    return version?.savings.yields.get(rule.name) ?? new RuleYield(rule);
  }

  labelsOf(names: readonly string[]): ReadonlySet<string> {
    return new Set(names.flatMap((name) => [...(this.#labels.get(name) ?? [])]));
  }
}

/** The given expressions. One that reads `x_bucket` at a store may mean the native histogram `x`. */
function expressionsFor(
  rules: Rules,
  { readers: { readers } }: MaintainRequest,
): PlacedExpression[] {
  const names = new Set(rules.flatMap(({ filter }) => parseSelector(filter).names() ?? []));
  const renamed = [...names].flatMap((name) =>
    readers
      .of(`${name}_bucket`)
      .filter(({ use }) => !admitsName(use, name))
      .map(({ expression }) => ({ ...expression, text: `{__name__=${JSON.stringify(name)}}` })),
  );
  return [...readers.expressions, ...renamed];
}

/** What has to become of the rules that break readers, by their names. */
function mendsOf(present: Rules, check: Check): ReadonlyMap<string, Mend> {
  const mends = new Map<string, Mend>();
  let rules = present;
  for (let round = 0; rules.length > 0; round++) {
    const broken = Map.groupBy(check(rules), ({ rule }) => rule);
    if (!rules.some((rule) => broken.has(rule))) break;
    rules = rules.flatMap((old) => {
      const conflicts = broken.get(old);
      if (conflicts === undefined) return old;
      const rule = round < maxMends ? conflicts[0]?.mend.rule : undefined;
      const readBy = placesOf(conflicts).slice(0, shownReaders);
      mends.set(old.name, { reason: needText(conflicts), readBy, ...mends.get(old.name), rule });
      return rule ?? [];
    });
  }
  return mends;
}

function placesOf(conflicts: readonly Conflict[]): readonly string[] {
  return [...new Set(conflicts.flatMap(({ readers }) => readers.map(placeOf)))];
}

/** Says who needs what, as in `Orders (shop.json:3) needs pod`. */
function needText(conflicts: readonly Conflict[]): string {
  const needs = conflicts.map(({ loss, labels, metric }) => {
    if (loss === "samples") return "more samples";
    return loss === "labels" && labels.length > 0 ? labels.join(", ") : `the series of ${metric}`;
  });
  const places = placesOf(conflicts);
  const verb = places.length === 1 ? "needs" : "need";
  return `${firstOf(places, shownReaders).join(", ")} ${verb} ${[...new Set(needs)].join(" and ")}`;
}

function findingsOf(conflicts: readonly Conflict[], advice: Suggestions): readonly string[] {
  return [
    ...Array.from(
      Map.groupBy(conflicts, ({ rule }) => rule),
      ([{ name }, own]) =>
        `The hand-written rule "${name}" breaks a reader: ${needText(own)}. ${own[0]?.mend.sentence}`,
    ),
    ...advice.openSavings.map(
      ({ rule, labels, savedSeries }) =>
        `The hand-written rule "${rule}" would save ${savedSeries} more series without ${labels.join(", ")}. ` +
        "Change it, or name what it must keep with --keep.",
    ),
  ];
}

function thinningFindings(
  rules: RulesByNamespace,
  expressions: readonly PlacedExpression[],
  scrapeIntervalMillis: number,
): readonly string[] {
  const check = ThinningCheck.of(expressions, new Map(), rules, scrapeIntervalMillis);
  return (check?.withBroken([]) ?? []).map(
    (reader) =>
      `The hand-written thinning rule breaks a reader: in ${placeOf(reader)}, ${reader.reasons[0]}.`,
  );
}

/** Lets a revised rule keep its name, and gives every other new rule one that is not taken. */
function withFreeNames(
  chosen: readonly (readonly Revision[])[],
  present: Rules,
  written: RulesByNamespace,
): readonly (readonly Revision[])[] {
  const others = written.get(defaultNamespace)?.aggregationRules ?? [];
  const taken = new Set([...present, ...others].map(({ name }) => name));
  const rename = (revision: Revision): Revision => {
    const { before } = revision;
    const unused = new Set(before.map(({ name }) => name));
    const after = revision.after.map((each) => {
      const same = before.find(({ filter }) => filter === each.rule.filter);
      const wanted = same?.name ?? each.rule.name;
      let name = wanted;
      for (let count = 2; !unused.delete(name) && taken.has(name); count++)
        name = `${wanted} ${count}`;
      taken.add(name);
      return { ...each, rule: { ...each.rule, name } };
    });
    return { ...revision, after };
  };
  return chosen.map((revisions) => revisions.map(rename));
}

function revised(present: Rules, revisions: readonly Revision[]): Rules {
  const gone = new Set(revisions.flatMap(({ before }) => before));
  return [
    ...present.filter((rule) => !gone.has(rule)),
    ...revisions.flatMap(({ after }) => after.map(({ rule }) => rule)),
  ];
}

/** The names of the rules that the default namespace would refuse. */
function invalid(written: RulesByNamespace, own: Rules): readonly string[] {
  const rules = { ...joined(written, own).get(defaultNamespace), namespace: defaultNamespace };
  return validateRules(rules).flatMap(({ severity, rule }) =>
    severity === "error" ? (rule ?? []) : [],
  );
}

function handWritten(
  files: readonly RuleFile[],
  own: readonly CommentedRule[],
  ownsThinning: boolean,
): RulesByNamespace {
  const names = new Set(own.map(({ rule }) => rule.name));
  return new Map(
    files.map(({ namespace, rules }) => {
      const aggregationRules = (rules.aggregationRules ?? []).filter(
        ({ name }) => namespace !== defaultNamespace || !names.has(name),
      );
      return [
        namespace,
        { ...rules, aggregationRules, ...(ownsThinning && { thinningRules: [] }) },
      ];
    }),
  );
}

function joined(written: RulesByNamespace, own: Rules): RulesByNamespace {
  const common = written.get(defaultNamespace);
  const aggregationRules = [...(common?.aggregationRules ?? []), ...own];
  return new Map(written).set(defaultNamespace, { ...common, aggregationRules });
}

function asStored(all: RulesByNamespace): StoredRules {
  return new Map(
    Array.from(all, ([namespace, rules]) => {
      const none = emptyRuleSet(namespace);
      const ruleSet = changedRuleSet(none, planChanges(none, rules), 0n);
      return [namespace, { ruleSet, version: 0, revision: 0, document: undefined }];
    }),
  );
}
