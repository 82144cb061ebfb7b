import {
  describeExplosion,
  findInstances,
  findRouters,
  flattenReport,
  formatInstant,
  type InstanceReport,
  readOverview,
  readRouterReports,
  type RouterSummary,
  summarizeRouter,
} from "@quorate/operations";
import type { ReceiverStatus } from "@quorate/placement";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { formatTable } from "../program/table.ts";
import { checkUrls, requestOptionsOf } from "./instance-flags.ts";

/** Flags of `quoratectl aggregator status`. */
export interface StatusFlags {
  readonly url: readonly string[];
  readonly prefix: string | undefined;
}

/**
 * Prints the status of the instances and routers, and fails if one has a problem or a shard set has
 * no leader.
 */
export async function status(context: Context, { url: urls, prefix }: StatusFlags): Promise<void> {
  const { output } = context;
  checkUrls(urls);
  const targets =
    urls.length === 0
      ? await findInstances(await context.client(), prefix)
      : { instances: urls.map((url) => ({ url })) };
  const candidates =
    urls.length === 0
      ? await findRouters(await context.client(), prefix, await requestOptionsOf(context, []))
      : targets.instances;
  const options = await requestOptionsOf(
    context,
    [...targets.instances, ...candidates].map(({ url }) => url),
  );
  const store = async () => ({ client: await context.client(), prefix });
  const [overview, reports] = await Promise.all([
    readOverview(targets, { ...options, store }),
    readRouterReports(candidates, options),
  ]);
  // A URL of --url is a router's only if one responds there.
  const routers = reports.filter(({ error }) => urls.length === 0 || error === undefined);
  const mistaken = overview.instances.filter(
    ({ url, error }) => error !== undefined && routers.some((each) => each.url === url),
  );
  const instances = overview.instances.filter((each) => !mistaken.includes(each));
  const summaries = routers.map(summarizeRouter);
  const problems = [
    ...overview.problems.filter((problem) => !mistaken.some(({ error }) => error === problem)),
    ...summaries.flatMap((summary) => summary.problems),
  ];
  await output.print([...instances.map(flattenReport), ...routers], () =>
    [
      ...(instances.length === 0 ? [] : [describe(instances)]),
      ...(summaries.length === 0 ? [] : [describeRouters(summaries)]),
    ].join("\n"),
  );
  for (const { status: reported } of instances)
    for (const warning of reported?.warnings ?? [])
      output.note(`Warning of ${JSON.stringify(reported?.id)}: ${warning}`);
  for (const { id, windowsWaitFor } of instances.flatMap((each) => each.status ?? []))
    if (windowsWaitFor !== undefined)
      output.note(`The windows of ${JSON.stringify(id)} wait: ${windowsWaitFor}`);
  const explosions = instances
    .map((each) => each.status?.explosions ?? [])
    .find((all) => all.length > 0);
  for (const each of explosions ?? []) output.note(`Explosion: ${describeExplosion(each)}.`);
  if (problems.length > 0) throw new Failure("error", problems.join("\n"));
}

function describe(rows: readonly InstanceReport[]): string {
  const cells = rows.map((row) => {
    const { status: reported } = row;
    const place = String(reported?.shardSet ?? row.shardSet ?? "-");
    if (reported === undefined)
      return [row.id ?? row.url, place, "no answer", "-", "-", "-", "-", "-", "-"];
    const windows = reported.windows ?? [];
    const lines = (values: readonly string[]): string => values.join("\n") || "-";
    return [
      reported.id,
      place,
      reported.state,
      reported.inSync?.join(",") ?? "-",
      lines(windows.map(({ window, sentUntil }) => `${window}: ${timeOf(sentUntil)}`)),
      lines(windows.map(({ lagSeconds }) => `${Math.round(lagSeconds)}s`)),
      String(reported.series ?? "-"),
      String(reported.queue.samples ?? "-"),
      lines(reported.receivers.flatMap(errorOf)),
    ];
  });
  const heading = ["id", "shard set", "state", "in sync", "windows sent until", "lag", "series"];
  return formatTable([...heading, "queue", "last error of a receiver"], cells);
}

function describeRouters(routers: readonly RouterSummary[]): string {
  const cells = routers.map(({ id, state, samples }) => [id, state, String(samples ?? "-")]);
  return formatTable(["router", "state", "samples"], cells);
}

function timeOf(text: string | null): string {
  return text === null ? "-" : formatInstant(Date.parse(text));
}

function errorOf({ url, isFailing, lastError }: ReceiverStatus): readonly string[] {
  if (lastError === undefined) return [];
  const when = isFailing ? "now" : formatInstant(Math.floor(lastError.atMillis / 1_000) * 1_000);
  return [`${when}, ${url}: ${lastError.reason.replace(/\s+/g, " ")}`];
}
