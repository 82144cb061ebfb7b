import { isMap, isScalar, isSeq, visit, type Document, type Node, type Pair } from "yaml";

import { allRules } from "../change/all-rules.ts";
import { type RuleDocument } from "../change/rule-definition.ts";
import { formatMillis } from "../text/duration.ts";
import { cleanText } from "./decode-text.ts";
import { diffRules } from "./diff-rules.ts";
import { formatRules, styleNodes, yamlOptions } from "./format-rules.ts";
import { parseRules, type ParsedRules } from "./parse-rules.ts";
import { parseYaml } from "./parse-yaml.ts";
import type { Plain, PlainObject } from "./plain.ts";
import { plainRules } from "./plain-rules.ts";

/**
 * Writes the present rules into an earlier document, so that its comments, its order and whatever
 * is written in another way but means the same survive.
 *
 * ```text
 * before                        the rule now has 10s:2d        after
 * # keep it short                                              # keep it short
 * - name: cpu                                                  - name: cpu
 *   storagePolicies: [60s:48h]                                   storagePolicies: [10s:2d]
 * ```
 *
 * What the document says is compared with the rules, part by part, and only what differs is
 * replaced. Of several documents in a text, that of the same namespace is changed.
 *
 * @throws {@link RuleDocumentError} if the earlier text cannot be read.
 */
export function mergeRules(previousText: string, rules: RuleDocument): string {
  const documents = parseRules(previousText);
  const named = documents.findIndex((each) => each.namespace === rules.namespace);
  const index = named < 0 && documents.length === 1 ? 0 : named;
  const previous = documents[index];
  if (previous === undefined) return `${previousText.trimEnd()}\n---\n${formatRules(rules)}`;
  if (isJson(previousText)) return formatRules(rules, { format: "json" });
  const ids = hasIds(previous);
  // A document that names no namespace goes on without.
  const wanted = withoutNew(previous, rules);
  const merged =
    merge(previousText, index, previous, wanted, ids, false) ??
    merge(previousText, index, previous, wanted, ids, true) ??
    formatRules(wanted, { ids });
  return previousText.includes("\r\n") ? merged.replaceAll("\n", "\r\n") : merged;
}

/**
 * Returns undefined if what comes out does not say what is wanted, as a changed anchor may cause.
 */
function merge(
  text: string,
  index: number,
  previous: ParsedRules,
  rules: RuleDocument,
  ids: boolean,
  isWithoutAliases: boolean,
): string | undefined {
  const clean = cleanText(text);
  const documents = parseYaml(clean).documents;
  const document = documents.filter((each) => !isEmpty(each))[index];
  if (document === undefined) return undefined;
  if (isWithoutAliases) inlineAliases(document);
  const before = plainRules(previous, { ids });
  const after = plainRules(rules, { ids });
  addIntervals(document, previous);
  mergeNode(document, document.contents, before, after);
  const indentSeq = !/^\w+:[^\n]*\n- /m.test(clean);
  const flowCollectionPadding = clean.includes("[ ");
  try {
    const parts = documents.map((each) =>
      each.toString({ ...yamlOptions, indentSeq, flowCollectionPadding }),
    );
    const merged = parts.map((part, at) => (at === 0 ? part : withMarker(part))).join("");
    // Printing moves blanks within lines: those that did not change come back as they were.
    return [withLinesOf(clean, merged), merged].find((candidate) => {
      const again = parseRules(candidate)[index];
      return again !== undefined && diffRules(again, rules).length === 0;
    });
  } catch {
    return undefined;
  }
}

/** Spells out the intervals that a stored text left to the default, so that it can be applied. */
function addIntervals(
  document: Document,
  { aggregationRules = [], omissions = [] }: ParsedRules,
): void {
  const paths = new Set(
    omissions.filter(({ severity }) => severity === "error").map(({ path }) => path),
  );
  for (const [index, { aggregate }] of aggregationRules.entries()) {
    const node = document.getIn(["rules", index]);
    if (paths.has(`rules[${index}]`) && isMap(node))
      mergeEntry(document, node, "interval", undefined, formatMillis(aggregate.intervalMillis));
  }
}

/** Changes `node`, which says `before`, to say `after`; returns it, or the one that replaces it. */
function mergeNode(document: Document, node: unknown, before: Plain, after: Plain): unknown {
  if (isSame(before, after)) return node;
  if (isMap(node) && isObject(before) && isObject(after)) {
    const changed = [...new Set([...Object.keys(before), ...Object.keys(after)])].filter(
      (key) => !isSame(before[key], after[key]),
    );
    // What it says may lie under other keys, such as `tags` for `groupBy`.
    const isAggregation = after["match"] !== undefined;
    if (isAggregation || changed.every((key) => before[key] === undefined || node.has(key))) {
      const keys = isAggregation ? withDependentKeys(changed) : changed;
      for (const key of keys) mergeEntry(document, node, key, before[key], after[key]);
      return node;
    }
  }
  if (isSeq(node) && Array.isArray(before) && Array.isArray(after)) {
    if (node.items.length === before.length) {
      node.items = mergeItems(document, node.items, before, after);
      return node;
    }
  }
  const next = createNode(document, after);
  if (isScalar(node) || isMap(node) || isSeq(node)) {
    if (typeof node.comment === "string") next.comment = node.comment;
    if (typeof node.commentBefore === "string") next.commentBefore = node.commentBefore;
    if (node.spaceBefore === true) next.spaceBefore = true;
  }
  return next;
}

/** Keys of an aggregation rule, and those that their defaults depend on. */
const dependentKeys = Object.entries({
  name: ["match", "record", "keepName", "outputs"],
  record: ["keepName", "outputs", "interval", "by", "without"],
  keepName: ["record", "outputs"],
  dropInputs: ["record", "keepName", "outputs"],
});

/** A document may spell out what was a default and no longer is, or leave out what now is none. */
function withDependentKeys(changed: readonly string[]): ReadonlySet<string> {
  const more = dependentKeys.filter(([, keys]) => keys.some((key) => changed.includes(key)));
  return new Set([...changed, ...more.map(([key]) => key)]);
}

function mergeEntry(
  document: Document,
  node: { items: Pair[] },
  key: string,
  before: Plain | undefined,
  after: Plain | undefined,
): void {
  const index = node.items.findIndex((item) => isScalar(item.key) && item.key.value === key);
  const pair = node.items[index];
  if (after === undefined) {
    if (pair !== undefined) node.items.splice(index, 1);
  } else if (pair === undefined) {
    node.items.push(document.createPair(key, createNode(document, after)));
  } else {
    pair.value =
      before === undefined
        ? createNode(document, after)
        : mergeNode(document, pair.value, before, after);
  }
}

/**
 * Rules keep their order and are matched by id or name; new ones come last. The order of other
 * items, such as tags, means something: they come as they should, and those that were there bring
 * their comments.
 */
function mergeItems(
  document: Document,
  nodes: readonly unknown[],
  before: readonly Plain[],
  after: readonly Plain[],
): unknown[] {
  const isNamed = before.every(
    (item) =>
      isObject(item) &&
      (item["filter"] ?? item["match"] ?? item["share"] ?? item["total"]) !== undefined,
  );
  const keysOf = (item: Plain): string[] => {
    if (!isNamed) return [JSON.stringify(item)];
    const id = idOf(item);
    const name = nameOf(item);
    return [
      ...(id === undefined ? [] : [`id ${String(id)}`]),
      JSON.stringify(item),
      `name ${name}`,
    ];
  };
  const places = new Map(before.flatMap((item, at) => keysOf(item).map((key) => [key, at])));
  const taken = new Set<number>();
  const take = (at: number | undefined): number | undefined => {
    if (at === undefined || at >= before.length || taken.has(at)) return undefined;
    taken.add(at);
    return at;
  };
  const same = after.map((item) => {
    const key = keysOf(item).find((each) => places.has(each));
    return key === undefined ? undefined : take(places.get(key));
  });
  const next = after.map((item, index) => {
    const at = same[index] ?? (isNamed ? undefined : take(index));
    const old = at === undefined ? undefined : before[at];
    if (at === undefined || old === undefined)
      return { at: Infinity, node: createNode(document, item) };
    return { at, node: mergeNode(document, nodes[at], old, item) };
  });
  return (isNamed ? next.sort((a, b) => a.at - b.at || 0) : next).map(({ node }) => node);
}

function createNode(document: Document, value: Plain): Node {
  const node = document.createNode(value, { aliasDuplicateObjects: false });
  styleNodes(node);
  return node;
}

/** Puts what an alias stands for in its place. */
function inlineAliases(document: Document): void {
  // The library would search the whole document for each alias.
  const anchors = new Map<string, Node>();
  visit(document, {
    Value(_, node) {
      if (node.anchor !== undefined) anchors.set(node.anchor, node);
    },
    Alias(_, alias) {
      const copy = anchors.get(alias.source)?.clone();
      if (!isScalar(copy) && !isMap(copy) && !isSeq(copy)) return undefined;
      delete copy.anchor;
      return copy;
    },
  });
}

/** Leaves out what an earlier document left out, if there is nothing to say. */
function withoutNew(previous: RuleDocument, rules: RuleDocument): RuleDocument {
  return {
    ...(previous.namespace === undefined
      ? {}
      : { namespace: rules.namespace ?? previous.namespace }),
    ...(previous.aggregationRules === undefined && (rules.aggregationRules ?? []).length === 0
      ? {}
      : { aggregationRules: rules.aggregationRules ?? [] }),
    ...(previous.mappingRules === undefined && (rules.mappingRules ?? []).length === 0
      ? {}
      : { mappingRules: rules.mappingRules ?? [] }),
    ...(previous.rollupRules === undefined && (rules.rollupRules ?? []).length === 0
      ? {}
      : { rollupRules: rules.rollupRules ?? [] }),
    ...(previous.budgets === undefined && (rules.budgets ?? []).length === 0
      ? {}
      : { budgets: rules.budgets ?? [] }),
    ...(previous.thinningRules === undefined && (rules.thinningRules ?? []).length === 0
      ? {}
      : { thinningRules: rules.thinningRules ?? [] }),
  };
}

/** Takes lines from `original` where they differ from those of `text` only in blanks. */
function withLinesOf(original: string, text: string): string {
  const bare = (line: string): string => {
    const indent = line.search(/\S|$/);
    return line.slice(0, indent) + line.slice(indent).replaceAll(" ", "");
  };
  const lines = new Map(original.split("\n").map((line) => [bare(line), line]));
  return text
    .split("\n")
    .map((line) => lines.get(bare(line)) ?? line)
    .join("\n");
}

function withMarker(part: string): string {
  return part.startsWith("---") ? part : `---\n${part}`;
}

function hasIds(rules: RuleDocument): boolean {
  return allRules(rules).some(({ rule }) => rule.id !== undefined);
}

function isEmpty({ contents }: Document): boolean {
  return contents === null || (isScalar(contents) && contents.value === null);
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** An aggregation rule without a name is known by what it selects and makes. */
function nameOf(item: Plain): string {
  return JSON.stringify(isObject(item) && (item["name"] ?? [item["match"], item["record"]]));
}

function idOf(item: Plain): Plain | undefined {
  return isObject(item) ? item["id"] : undefined;
}

function isObject(value: Plain): value is PlainObject {
  return typeof value === "object" && !Array.isArray(value);
}

function isSame(a: Plain | undefined, b: Plain | undefined): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}
