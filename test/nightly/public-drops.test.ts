/**
 * `quoratectl rules suggest --relabel` beside hundreds of public dashboards and alerts. Those
 * belong to others, so variables name their folders:
 *
 * - `PUBLIC_MIXINS`: `assets` of github.com/monitoring-mixins/website.
 * - `PUBLIC_ALERTS`: `dist/rules` of github.com/samber/awesome-prometheus-alerts.
 *
 * The metrics that they read are listed without our parser: each identifier of an `expr` that
 * stands outside strings, braces and lists of labels counts as one.
 */
import assert from "node:assert/strict";
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { Drops } from "@quorate/rule-tools";
import { parseAllDocuments } from "yaml";
import { type Outcome, quoratectl } from "../../packages/ctl/test/host.ts";

const folders = [process.env["PUBLIC_MIXINS"] ?? "", process.env["PUBLIC_ALERTS"] ?? ""];
const skip = folders.includes("") && "PUBLIC_MIXINS or PUBLIC_ALERTS names no folder";
const scratch = mkdtempSync(join(tmpdir(), "quorate-public-"));
after(() => rmSync(scratch, { recursive: true }));

const unread = Array.from({ length: 20 }, (_, at) => `zz${at}`);
const keywords = /^(?:and|or|unless|bool|offset|atan2|inf|nan)$/i;
const contents = new Map<string, unknown>();

test(
  "no metric of a public reader is dropped, and each veto can be set aside",
  { skip },
  async (context) => {
    const files = folders.flatMap((folder) => globSync(join(folder, "**/*.{json,yaml,yml}")));
    const read = new Map(files.map((file) => [file, metricsOf(file)]));
    const names = new Set([...read.values()].flat());
    const series = join(scratch, "series.txt");
    writeFileSync(series, [...names, ...unread].map((name) => `${name}{job="x"}`).join("\n"));
    context.diagnostic(`${files.length} files name ${names.size} metrics`);
    const relabel = (setAside: readonly string[]): Promise<Outcome> =>
      quoratectl([
        ...["rules", "suggest", "--relabel=prometheus", `--series=${series}`, "--output=json"],
        ...folders.map((folder) => `--expressions=${folder}`),
        ...setAside.map((name) => `--set-aside=${name}`),
      ]);

    // What cannot be read and may read anything stops the command, which names the file.
    const setAside: string[] = [];
    let outcome = await relabel(setAside);
    while (outcome.code !== 0) {
      const { stderr } = outcome;
      const named = files.filter((file) => stderr.includes(`${file}:`) && !setAside.includes(file));
      assert.notDeepEqual(named, [], stderr);
      context.diagnostic(`unreadable: ${named.join(", ")}`);
      setAside.push(...named);
      outcome = await relabel(setAside);
    }

    const first = JSON.parse(outcome.stdout) as Drops;
    const vetoes = first.keptFor.filter(({ metrics }) =>
      metrics.some((name) => unread.includes(name)),
    );
    for (const { name, place } of vetoes) {
      assert.ok(outcome.stderr.includes(place), `the report names ${name}`);
      context.diagnostic(`veto: ${place}`);
      setAside.push(name);
    }
    const last = JSON.parse((await relabel(setAside)).stdout) as Drops;
    const dropped = new Set(last.metrics.map(({ name }) => name));
    assert.deepEqual(
      unread.filter((name) => !dropped.has(name)),
      [],
      "the named vetoes are all",
    );

    const lost = (drops: Drops, aside: readonly string[]): readonly string[] => {
      const needed = new Set(
        files.flatMap((file) => (aside.includes(file) ? [] : metricsOf(file, aside))),
      );
      return drops.metrics.map(({ name }) => name).filter((name) => needed.has(name));
    };
    context.diagnostic(
      `${vetoes.length} vetoes; without them, ${dropped.size} metrics are dropped`,
    );
    assert.deepEqual(lost(first, setAside.slice(0, setAside.length - vetoes.length)), []);
    assert.deepEqual(lost(last, setAside), []);
  },
);

/** The metrics in the `expr` texts of a file, except in the rules of these names. */
function metricsOf(file: string, exceptRules: readonly string[] = []): readonly string[] {
  const content = contents.getOrInsertComputed(file, () => {
    const text = readFileSync(file, "utf8");
    if (file.endsWith(".json")) return JSON.parse(text);
    return parseAllDocuments(text, { uniqueKeys: false }).map((each): unknown => each.toJS());
  });
  const walk = (node: unknown): readonly string[] => {
    if (typeof node !== "object" || node === null) return [];
    const { expr, alert, record } = node as Record<string, unknown>;
    if (exceptRules.includes(String(alert ?? record))) return [];
    return typeof expr === "string" ? identifiersOf(expr) : Object.values(node).flatMap(walk);
  };
  return walk(content);
}

function identifiersOf(expression: string): readonly string[] {
  const bare = expression
    .replace(/"(?:\\.|[^"\\])*"|'[^']*'|`[^`]*`|#.*/g, " ")
    .replace(/\$\{[^{}]*\}|\[\[\w+\]\]/g, "$$v");
  // Loki's queries have pipelines.
  if (bare.includes("|")) return [];
  const words = bare
    .replace(/\{[^{}]*\}|\[[^\]]*\]/g, " , ")
    .replace(
      /\b(?:by|without|on|ignoring)\s*\([^()]*\)|\bgroup_(?:left|right)\b(?:\s*\([\w\s,$]*\))?/gi,
      " ",
    )
    .matchAll(/(?<![\w:$.])[a-zA-Z_][\w:]*(?![\w:$.]|\s*\()/g);
  return Array.from(words, ([word]) => word).filter((word) => !keywords.test(word));
}
