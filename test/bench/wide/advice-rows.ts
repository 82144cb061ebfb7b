/** Advice and proof. Their floor is a bare Node that only reads the same series. */
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { Prometheus, remoteWrite } from "../../support/prometheus.ts";
import { encodeSamples, type Labels } from "../../support/traffic/write-request.ts";
import { expressions, pages, seriesPerPod } from "../rules/suggest-bench.ts";
import { bareNode, running } from "./command.ts";
import { ChildrenMeter, type Meter } from "./meter.ts";
import { commandOf, startMember, temporaryFolder } from "./programs.ts";
import { type Row, type Setting, stage, textOf, times, type Work } from "./stage.ts";

interface Files {
  readonly meter: Meter;
  readonly stack: AsyncDisposableStack;
  readonly folder: string;
}

const quoratectl = [...commandOf("quoratectl"), "rules"];

async function writeInputs(folder: string, rules: readonly object[], queries: readonly string[]) {
  const alerts = queries.map((expr, at) => ({ alert: `Alert${at}`, expr }));
  const groups = [{ name: "bench", rules: alerts }];
  await writeFile(`${folder}/alerts.yaml`, JSON.stringify({ groups }));
  await writeFile(`${folder}/rules.yaml`, JSON.stringify({ rules }));
}

/** Writes `size` series, with a rule for each 250 of them and an alert for each 50. */
async function start({ size, random }: Setting, stack: AsyncDisposableStack): Promise<Files> {
  const folder = await temporaryFolder(stack);
  const text = [...pages(size / seriesPerPod)].join("");
  await writeFile(`${folder}/series.txt`, text);
  const counters = random.shuffle([...new Set(text.match(/^\w+_total(?=\{)/gm))]);
  const rules = counters
    .slice(0, size / 250)
    .map((name) => ({ name, match: name, without: ["instance", "pod"], interval: "1m" }));
  await writeInputs(folder, rules, random.shuffle([...expressions()]).slice(0, size / 50));
  return { meter: new ChildrenMeter(), stack, folder };
}

function row(name: string, wordsOf: (files: Files) => Promise<readonly string[]>): Row<Files> {
  return {
    ...{ name: `advice-${name}`, unit: "series", required: Infinity },
    work: async (files, { isOurs, size }) => {
      const series = `${files.folder}/series.txt`;
      const floor = `
        const lines = fs.readFileSync(${JSON.stringify(series)}, "utf8").match(/^\\w.*/gm);
        console.log(new Set(lines).size + " series");`;
      const words = isOurs
        ? [...quoratectl, name, `--series=${series}`, ...(await wordsOf(files))]
        : bareNode(floor);
      return running(words, `${size} series`, size);
    },
  };
}

const rows = [
  row("top", async () => []),
  row("suggest", async ({ folder }) => ["--ignore-stored", `--expressions=${folder}/alerts.yaml`]),
  row("dry-run", async ({ folder, stack }) => [
    ...[`--file=${folder}/rules.yaml`, `--expressions=${folder}/alerts.yaml`],
    `--endpoints=${(await startMember(true, stack)).endpoint}`,
  ]),
];

const pods = 20;
const scrapes = 80;
const scrapeMillis = 15_000;

/** Proves a sum for each metric of 20 series, on 20 minutes of a real Prometheus. */
async function verifying({ folder, stack }: Files, setting: Setting): Promise<Work> {
  const { isOurs, size, random } = setting;
  const names = times(size / pods, () => `work_${textOf(random, 8)}_total`);
  const endMillis = Date.now();
  const beginMillis = endMillis - scrapes * scrapeMillis;
  const serve = async (series: readonly Labels[], gain: number): Promise<string> => {
    const { url } = stack.use(await Prometheus.start());
    for (let scrape = 1; scrape <= scrapes; scrape += 1) {
      const sample = { atMillis: beginMillis + scrape * scrapeMillis, value: scrape * gain };
      const body = encodeSamples(series.map((labels) => ({ labels, ...sample })));
      assert.equal((await remoteWrite(url, body)).status, 204);
    }
    return url;
  };
  const sums = names.map((name) => ({ __name__: name, job: "shop" }));
  const raw = await serve(
    sums.flatMap((sum) => times(pods, (pod) => ({ ...sum, pod: `pod-${pod}` }))),
    1,
  );
  const queries = names.map((name) => `sum by (job) (rate(${name}[2m])) > 1`);
  if (!isOurs) {
    const range = `start=${beginMillis / 1_000}&end=${endMillis / 1_000}&step=15`;
    const floor = `
      for (const query of ${JSON.stringify([...queries, ...queries])}) {
        const url = "${raw}/api/v1/query_range?${range}&query=" + encodeURIComponent(query);
        console.log((await (await fetch(url)).json()).data.result.length + " found");
      }`;
    return running(bareNode(floor), "1 found", size);
  }
  const rules = names.map((name) => ({ name, match: name, without: ["pod"], interval: "15s" }));
  await writeInputs(folder, rules, queries);
  const words = [
    ...["verify", `--raw=${raw}`, `--aggregated=${await serve(sums, pods)}`, "--rate=1000"],
    ...[`--file=${folder}/rules.yaml`, `--expressions=${folder}/alerts.yaml`],
    ...[`--from=${beginMillis + 5 * 60_000}`, `--to=${endMillis}`],
  ];
  return running([...quoratectl, ...words], "proved", size);
}

/** The stages of advice and proof. */
export const adviceStages = [
  stage({ beside: "a bare Node that reads the series", size: 5_000, start, rows }),
  stage({
    ...{ beside: "a bare Node that runs the queries", size: 100 },
    start: async (_, stack) => {
      return { meter: new ChildrenMeter(), stack, folder: await temporaryFolder(stack) };
    },
    rows: [{ name: "advice-verify", unit: "series", required: Infinity, work: verifying }],
  }),
];
