/**
 * Prometheus judges the dry run. One holds raw series, another what the aggregator makes of them by
 * some rules. The second must have the series that were announced, and the same value for each
 * expression that was not named.
 */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { encodeLabels, RemoteWriteFlushBuilder } from "@quorate/aggregator";
import { parseMetric } from "@quorate/rules";
import type { ClusterProcesses } from "../../../../test/support/cluster-processes.ts";
import { inTurn } from "../../../../test/support/in-turn.ts";
import { Prometheus, remoteWrite } from "../../../../test/support/prometheus.ts";
import { startStore } from "../../../../test/support/store.ts";
import { Harness } from "../../../aggregator/test/aggregate/harness.ts";
import { quoratectl } from "../host.ts";
import { type Case, cases, composed, expressions, inputs, variables } from "./dry-run-cases.ts";

type Sample = readonly [series: string, seconds: number, value: number];

/** Four a minute, for twelve minutes. */
const scrapes = Array.from({ length: 48 }, (_, tick) =>
  inputs.map(([series, valueAt]): Sample => [series, 15 * tick + 7, valueAt(tick)]),
);
/** The inputs as a list, with the metadata that the harness sends to the aggregator. */
const seriesText = [
  ...[...new Set(inputs.map(([series]) => parseMetric(series).name))]
    .filter((name) => !/_(?:total|sum|count|bucket)$/.test(name))
    .map((name) => `# TYPE ${name} gauge\n`),
  ...inputs.map(([series]) => `${series}\n`),
].join("");
/** Just after the end of windows. */
const steps = { firstMillis: 601_000, lastMillis: 721_000, stepMillis: 60_000 };
const folder = mkdtempSync(join(tmpdir(), "quoratectl-"));
let store: ClusterProcesses;
let raw: Receiver;

before(async () => {
  store = await startStore("quorate");
  raw = await receiverOf(scrapes.flat());
});
after(async () => {
  await store[Symbol.asyncDispose]();
  await raw[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});

describe("the verdicts of dry-run hold in Prometheus", { concurrency: 2 }, () => {
  for (const [index, each] of inTurn([...cases.entries()], 3)) {
    const { rules, stored, composedOf, stay } = each;
    const title = stored === undefined ? rules : `${rules} after ${stored}`;
    test(title.trim().replace(/\s+/g, " "), async (context) => {
      await using own = stored === undefined ? undefined : await receiverOf(aggregated(stored));
      await using current = await receiverOf(aggregated(rules));
      const old = own ?? raw;
      const listed = new Set([...expressions, ...stay]);
      const texts = [...new Set([...listed, ...composed(composedOf)])];
      const { vanishing, appearing, expressions: report } = await dryRun(`e${index}`, each, texts);

      const kept = [...old.ids].filter((id) => !vanishing.includes(id));
      assert.deepEqual(new Set([...kept, ...appearing]), current.ids);
      assert.deepEqual(report.unreadable, []);
      const named = new Set(
        [...report.broken, ...report.starting, ...(report.waived ?? [])].map(({ text }) => text),
      );
      assert.deepEqual(
        stay.filter((text) => named.has(text)),
        [],
      );

      let compared = 0;
      for (const text of texts.filter((one) => !named.has(one))) {
        for (const query of withValues(text)) {
          const [expected, actual] = await Promise.all([
            old.valuesOf(query),
            current.valuesOf(query),
          ]);
          // Some composed joins are errors before the change, too.
          if (expected === undefined && (old !== raw || !listed.has(text))) continue;
          assert.ok(expected !== undefined, `${query} cannot be evaluated`);
          assert.deepEqual({ text, query, values: actual }, { text, query, values: expected });
          compared += 1;
        }
      }
      assert.ok(composedOf === undefined || compared > 300, `only ${compared} were compared`);
      context.diagnostic(`${named.size} are named, ${compared} have the same values`);
    });
  }
});

interface Found {
  readonly vanishing: readonly string[];
  readonly appearing: readonly string[];
  readonly expressions: Record<
    "broken" | "starting" | "unreadable",
    readonly { text: string }[]
  > & { waived?: readonly { text: string }[] };
}

async function dryRun(
  name: string,
  { rules, stored }: Case,
  texts: readonly string[],
): Promise<Found> {
  const file = (flag: string, text: string): string => {
    const path = join(folder, `${name}-${flag}.yaml`);
    writeFileSync(path, text);
    return `--${flag}=${path}`;
  };
  const run = async (...words: string[]): Promise<string> => {
    const environment = {
      QUORATECTL_ENDPOINTS: store.endpoints.join(),
      QUORATECTL_COMMAND_TIMEOUT: "10m",
    };
    const outcome = await quoratectl(["rules", ...words, `--environment=${name}`], { environment });
    assert.equal(outcome.code, 0, outcome.stderr);
    return outcome.stdout;
  };
  if (stored !== undefined) await run("apply", file("file", stored));
  const found = await run(
    "dry-run",
    file("file", rules),
    file("series", seriesText),
    file("expressions", JSON.stringify(texts.map((expr) => ({ expr })))),
    ...["--prune", "--originals=send", "--scrape-interval=1m", "--output=json"],
  );
  return JSON.parse(found) as Found;
}

/** What the aggregator sends once the rules have had a whole window, in the order of time. */
function aggregated(rules: string): readonly Sample[] {
  const aggregator = new Harness(rules, { passesOriginals: true });
  const results = {};
  for (const [tick, scrape] of scrapes.entries()) {
    assert.deepEqual(aggregator.add(scrape), {});
    Object.assign(results, aggregator.close(15 * (tick + 1)));
  }
  return [...Object.entries(results), ...Object.entries(aggregator.passed)]
    .map(([key, value]): Sample => {
      const [series = "", seconds] = key.split(" @");
      return [series.replace(/=([^,}]*)/g, '="$1"'), Number(seconds), Number(value)];
    })
    .filter(([, seconds]) => seconds > 60)
    .sort((one, other) => one[1] - other[1]);
}

/** A Prometheus that holds some samples. */
interface Receiver extends AsyncDisposable {
  readonly ids: ReadonlySet<string>;
  valuesOf(query: string): ReturnType<typeof valuesOf>;
}

async function receiverOf(samples: readonly Sample[]): Promise<Receiver> {
  const builder = new RemoteWriteFlushBuilder({ windowMillis: 0, endMillis: 0 });
  for (const [series, seconds, value] of samples)
    builder.add(encodeLabels(parseMetric(series).labels), seconds * 1_000, value);
  const prometheus = await Prometheus.start();
  try {
    for (const message of builder.finish().requests)
      assert.equal((await remoteWrite(prometheus.url, message)).status, 204);
  } catch (error) {
    await prometheus[Symbol.asyncDispose]();
    throw error;
  }
  const known = new Map<string, ReturnType<typeof valuesOf>>();
  return {
    ids: new Set(samples.map(([series]) => parseMetric(series).id)),
    valuesOf(query) {
      const values = known.get(query) ?? valuesOf(prometheus, query);
      known.set(query, values);
      return values;
    },
    [Symbol.asyncDispose]: () => prometheus[Symbol.asyncDispose](),
  };
}

/** All that Grafana can make of an expression. */
function withValues(text: string): readonly string[] {
  const [name, values] = Object.entries(variables).find(([each]) => text.includes(each)) ?? [];
  if (name === undefined || values === undefined) return [text];
  return values.flatMap((value) => withValues(text.replaceAll(name, value)));
}

/** @returns Undefined if Prometheus cannot evaluate it for these series. */
async function valuesOf(prometheus: Prometheus, query: string): Promise<string[] | undefined> {
  const matrix = await prometheus.evaluate(query, steps).catch((error: unknown) => {
    if (!String(error).includes('"errorType":"execution"')) throw error;
  });
  const rounded = (value: number): string => (Math.abs(value) < 1e-9 ? "0" : value.toPrecision(8));
  return matrix
    ? [...matrix]
        .map(
          ([labels, values]) =>
            `${labels} ${[...values].map(([at, value]) => `${at}:${rounded(value)}`).join()}`,
        )
        .sort()
    : undefined;
}
