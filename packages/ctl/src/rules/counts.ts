/** The commands that show the aggregators' own counts of series. */
import {
  counted,
  describeExplosion,
  findInstances,
  formatInstant,
  readSeriesCounts,
  shellWord,
} from "@quorate/operations";
import type { SeriesCounts } from "@quorate/placement";
import { formatMillis } from "@quorate/rules";
import { requestOptionsOf } from "../aggregator/instance-flags.ts";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { formatTable } from "../program/table.ts";

const shownLabels = 3;

/** Shows the metrics and the groups with the most active series. */
export async function topOfCounts(
  context: Context,
  prefix: string | undefined,
  limit: number,
): Promise<void> {
  const { output } = context;
  const hint =
    "or name other series with --series FILE, --prometheus URL or --listen-remote-write URL";
  const { history: _history, ...counts } = await readCounts(context, prefix, `start one, ${hint}`);
  const { series: total, metricCount, countBy, windowSeconds, atMillis, warnings } = counts;
  const metrics = counts.metrics.slice(0, limit);
  const groups = counts.groups.slice(0, limit);
  const size = (series: number): readonly string[] => [
    String(series),
    `${Math.min(100, (100 * series) / total).toFixed(1)} %`,
  ];
  await output.print({ ...counts, isComplete: warnings.length === 0, metrics, groups }, () => {
    const when = `${formatMillis(1_000 * windowSeconds)} before ${formatInstant(atMillis - (atMillis % 1_000))}`;
    const head = `${total} series of ${counted(metricCount, "metric")} were active in the ${when}.\n`;
    if (total === 0) return head;
    const byMetric = metrics.map(({ name, series, labels }) => {
      const most = Object.entries(labels)
        .filter(([, values]) => values > 1)
        .slice(0, shownLabels);
      return [
        name,
        ...size(series),
        most.map(([label, values]) => `${label} ~${values}`).join(", "),
      ];
    });
    const byGroup = groups.map(({ value, series }) => [value || "(none)", ...size(series)]);
    return [
      head,
      formatTable(["metric", "series", "share", "labels with the most values"], byMetric),
      formatTable([countBy, "series", "share"], byGroup),
    ].join("\n");
  });
  for (const warning of warnings) output.note(`Warning: ${warning}`);
  for (const each of counts.explosions) output.note(`Explosion: ${describeExplosion(each)}.`);
}

/** Lists the labels that explode, or prints the rule file that is proposed for one metric. */
export async function explosions(
  context: Context,
  { prefix, job }: { readonly prefix: string | undefined; readonly job: string | undefined },
  [metric]: readonly string[],
): Promise<void> {
  const { output } = context;
  const all = (await readCounts(context, prefix, "start one")).explosions;
  const found = all.filter(
    (each) => each.metric === (metric ?? each.metric) && each.job === (job ?? each.job),
  );
  if (metric === undefined) {
    await output.print(found, () => found.map((each) => `${describeExplosion(each)}.\n`).join(""));
    if (found.length === 0) output.note("No label explodes.");
    for (const each of found.filter(({ rules }) => rules !== undefined)) {
      const words = `${shellWord(each.metric, "METRIC")}${each.job && ` --job ${shellWord(each.job, "JOB")}`}`;
      output.note(
        `To apply its rule: quoratectl rules explosions ${words} | quoratectl rules apply -f -`,
      );
    }
    return;
  }
  const [first] = found;
  if (first === undefined) throw new Failure("error", `No label of "${metric}" explodes`);
  if (found.length > 1 && job === undefined)
    throw new Failure("badArguments", `"${metric}" explodes in several jobs: expected --job`);
  if (first.rules === undefined)
    throw new Failure("error", `There is no rule to apply: ${describeExplosion(first)}`);
  await output.print(first, () => first.rules ?? "");
}

async function readCounts(
  context: Context,
  prefix: string | undefined,
  remedy: string,
): Promise<SeriesCounts> {
  const client = await context.client();
  const found = await findInstances(client, prefix);
  const options = await requestOptionsOf(
    context,
    found.instances.map(({ url }) => url),
  );
  const counts = await readSeriesCounts(client, { ...options, found });
  if (counts !== undefined) return counts;
  throw new Failure("error", `No aggregator runs that could count series: ${remedy}`);
}
