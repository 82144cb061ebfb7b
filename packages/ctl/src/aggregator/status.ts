import { OperationError } from "@quorate/operations/io";
import { formatInstant } from "@quorate/operations/text";
import { redactUrl, redactUrls } from "@quorate/platform";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { formatTable } from "../program/table.ts";
import { findInstances, type FoundInstances } from "./find-instances.ts";
import { checkUrls, readStatus, type InstanceStatus } from "./instance-status.ts";

/** Flags of `quoratectl aggregator status`. */
export interface StatusFlags {
  readonly url: readonly string[];
  readonly prefix: string | undefined;
}

/** An instance, and what it says or why it says nothing. */
interface Row {
  readonly url: string;
  readonly id?: string;
  readonly shardSet?: number;
  readonly status?: InstanceStatus;
  readonly error?: string;
}

/** Shows instances in a table; fails afterwards if one is silent, or a shard set has no leader. */
export async function status(context: Context, flags: StatusFlags): Promise<void> {
  const { instances, missing } = await instancesOf(context, flags);
  const rows = await Promise.all(instances.map((instance) => readRow(context, instance)));
  rows.sort((one, other) => rankOf(one) - rankOf(other));
  const problems = [
    ...missing.map(({ shardSet, ids }) => {
      const which = ids.length === 0 ? "an instance" : ids.join(" or ");
      return `Nobody leads shard set ${shardSet}: none of its instances runs; start ${which}`;
    }),
    ...rows.flatMap(({ error }) => error ?? []),
    ...rows.flatMap(({ status: said }) => (said === undefined ? [] : problemOf(said))),
  ];
  const shown = rows.map(({ url, id, shardSet, status: said, error }) => {
    return said === undefined ? { url, id, shardSet, error } : { url, ...said };
  });
  await context.output.print(shown, () => (rows.length === 0 ? "" : describe(rows)));
  for (const { status: said } of rows)
    for (const warning of said?.warnings ?? [])
      context.output.note(`Warning of ${JSON.stringify(said?.id)}: ${warning}`);
  if (problems.length > 0) throw new Failure("error", problems.join("\n"));
}

async function instancesOf(
  context: Context,
  { url: urls, prefix }: StatusFlags,
): Promise<Pick<FoundInstances, "missing"> & { readonly instances: readonly Row[] }> {
  if (urls.length === 0) return await findInstances(context, prefix);
  checkUrls(urls);
  return { instances: urls.map((each) => ({ url: each })), missing: [] };
}

async function readRow(context: Context, instance: Row): Promise<Row> {
  const shown = { ...instance, url: redactUrl(instance.url) };
  try {
    return { ...shown, status: await readStatus(context, instance.url) };
  } catch (error) {
    const isExpected = error instanceof Failure || error instanceof OperationError;
    if (!isExpected || context.signal.aborted) throw error;
    return { ...shown, error: redactUrls(error.message) };
  }
}

/** By shard set; in each, the leader first. */
function rankOf({ status: said, shardSet }: Row): number {
  const set = said?.shardSet ?? shardSet ?? Number.MAX_SAFE_INTEGER / 4;
  return set * 2 + (said !== undefined && said.leader?.id === said.id ? 0 : 1);
}

function problemOf({ id, shardSet, state, leader }: InstanceStatus): readonly string[] {
  if (shardSet === null) return [`"${id}" makes no metrics: the placement does not have its id`];
  if (state !== "follower" || leader !== null) return [];
  return [`"${id}" knows no leader of shard set ${shardSet}: try again, and look at the store`];
}

function describe(rows: readonly Row[]): string {
  const cells = rows.map((row) => {
    const { status: said } = row;
    const place = String(said?.shardSet ?? row.shardSet ?? "-");
    if (said === undefined) return [row.id ?? row.url, place, "no answer", "-", "-", "-", "-", "-"];
    const windows = said.windows ?? [];
    const lines = (values: readonly string[]): string => values.join("\n") || "-";
    return [
      said.id,
      place,
      said.state,
      lines(windows.map(({ window, sentUntil }) => `${window}: ${timeOf(sentUntil)}`)),
      lines(windows.map(({ lagSeconds }) => `${Math.round(lagSeconds)}s`)),
      String(said.series ?? "-"),
      String(said.queue.samples ?? "-"),
      lines(said.receivers.flatMap(errorOf)),
    ];
  });
  const heading = ["id", "shard set", "state", "windows sent until", "lag", "series", "queue"];
  return formatTable([...heading, "last error of a receiver"], cells);
}

function timeOf(text: string | null): string {
  return text === null ? "-" : formatInstant(Date.parse(text));
}

function errorOf({
  url,
  isFailing,
  lastError,
}: InstanceStatus["receivers"][number]): readonly string[] {
  if (lastError === undefined) return [];
  const when = isFailing ? "now" : formatInstant(Math.floor(lastError.atMillis / 1_000) * 1_000);
  return [`${when}, ${url}: ${lastError.reason.replace(/\s+/g, " ")}`];
}
