/** The doctor has no table of its findings, so this reads them from the source of its checks. */
import assert from "node:assert/strict";
import { type ESTree, parseSync, Visitor } from "rolldown/utils";
import { files } from "../../../support/documents.ts";
import { code, page, prose, read, table } from "./markdown.ts";

/** The meanings of the codes whose summaries are composed at run time. */
const meanings = new Map([
  ["agent-down", "The agent is down or cut off on nodes, whose instances get no traffic."],
  ["agent-problem", "Agents report problems that this release of quoratectl does not know."],
  ["certificate-expiring", "Certificates expire within four weeks; a warning within one week."],
  ["clocks-differ", "Clocks differ. Tokens, certificates and backups go by them."],
  ["endpoint-without-member", "Endpoints do not respond, and are not in the cluster."],
  ["learner", "A member is a learner: it does not count for the quorum."],
  ["mass-deletion", "One request deleted a large number of keys."],
  ["member-cut-off", "A member has no leader, although the cluster has one. It refuses writes."],
  ["member-down", "A member is down, does not respond, or cannot use its data."],
  ["member-lagging", "A member is many log entries behind."],
  ["member-not-started", "A member was added, but has never started."],
  ["member-saturated", "Members are overloaded."],
  [
    "member-unreachable",
    "A member is connected to the others, but does not respond to the doctor.",
  ],
  ["no-fault-tolerance", "One more failure stops the cluster."],
  ["no-quorum", "The cluster has no quorum: the majority is down or cut off."],
  ["reader-misses-series", "Known readers need some of the series that a rule takes away."],
  ["release-too-old", "Processes run a release that is too old for a rolling upgrade."],
  ["rule-breaks-reader", "Known readers need what a rule takes away."],
  ["rules-changed", "The rules of a namespace were changed recently."],
  ["series-not-aggregated", "Rules leave series alone that they match."],
  ["service-down", "Services have no healthy instance."],
]);
const severities = ["critical", "warning", "notice"];
/** The functions that make a finding from a code and a summary, and the severity of each. */
const makers = new Map([
  ["warn", "warning"],
  ["critical", "critical"],
]);

interface Found {
  readonly code: string;
  readonly severities: readonly string[];
  readonly summary: string | undefined;
}

/** The texts that an expression can yield, as far as they are written out. */
function textsOf(node: ESTree.Node | undefined): readonly string[] {
  if (node?.type === "ConditionalExpression")
    return [...textsOf(node.consequent), ...textsOf(node.alternate)];
  return node?.type === "Literal" && typeof node.value === "string" ? [node.value] : [];
}

function propertyOf(object: ESTree.Node, name: string): ESTree.Node | undefined {
  if (object.type !== "ObjectExpression") return undefined;
  return object.properties
    .filter((each) => each.type === "Property")
    .find(({ key }) => key.type === "Identifier" && key.name === name)?.value;
}

function findingsIn(path: string): readonly Found[] {
  const found: Found[] = [];
  const constants = new Map<string, ESTree.Node | undefined>();
  const add = (codes: ESTree.Node | undefined, levels: readonly string[], text?: ESTree.Node) => {
    const summary = text?.type === "Literal" ? textsOf(text)[0] : undefined;
    found.push(...textsOf(codes).map((each) => ({ code: each, severities: levels, summary })));
  };
  const addObject = (codes: ESTree.Node | undefined, object: ESTree.Node): void => {
    const spread = object.type === "ObjectExpression" ? object.properties.at(-1) : undefined;
    const base = spread?.type === "SpreadElement" ? resolve(spread.argument) : undefined;
    const severity = propertyOf(object, "severity") ?? (base && propertyOf(base, "severity"));
    if (severity !== undefined)
      add(codes, textsOf(resolve(severity)), propertyOf(object, "summary"));
  };
  const resolve = (node: ESTree.Node): ESTree.Node | undefined =>
    node.type === "Identifier" ? constants.get(node.name) : node;
  new Visitor({
    VariableDeclarator: ({ id, init }) => {
      if (id.type === "Identifier") constants.set(id.name, init ?? undefined);
    },
    ObjectExpression: (object) => addObject(propertyOf(object, "code"), object),
    // An entry of a table of findings, whose key is the code.
    Property: ({ key, value }) => addObject(key, value),
    CallExpression: ({ callee, arguments: [codes, summary] }) => {
      const severity = callee.type === "Identifier" ? makers.get(callee.name) : undefined;
      if (severity !== undefined) add(codes, [severity], summary);
    },
  }).visit(parseSync(path, read(path)).program);
  return found;
}

/** The codes of the doctor's findings. */
export function doctorPage(): string {
  const checks = files.filter((path) => path.startsWith("packages/operations/src/doctor/checks/"));
  const byCode = Map.groupBy(checks.toSorted().flatMap(findingsIn), (each) => each.code);
  assert.deepEqual([...meanings.keys().filter((name) => !byCode.has(name))], []);
  const rows = [...byCode.keys()].toSorted().map((name) => {
    const found = byCode.get(name) ?? [];
    const levels = severities.filter((level) =>
      found.some((each) => each.severities.includes(level)),
    );
    const meaning = meanings.get(name) ?? found[0]?.summary;
    assert.ok(meaning !== undefined && levels.length > 0, `${name} needs a meaning and a severity`);
    return [code(name), levels.join(" or "), prose(meaning)];
  });
  return page(
    "The doctor's codes",
    "[`quoratectl doctor`](commands.md#doctor) prints each finding with its remedy. With `--output json`, a finding also has a `code`, which is stable across releases. " +
      "The [runbook](../runbook.md) says how to use the doctor.",
    "A finding is **critical** if something does not work, a **warning** if something may stop working, and a **notice** if it may explain a problem.",
    table(["code", "severity", "meaning"], rows),
  );
}
