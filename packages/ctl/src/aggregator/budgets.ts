import {
  budgetUsageOf,
  describeRejections,
  findInstances,
  readOverview,
} from "@quorate/operations";
import type { PoolStatus } from "@quorate/placement";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { formatTable } from "../program/table.ts";
import { requestOptionsOf } from "./instance-flags.ts";

/** Prints what each pool uses, and fails if a shard set is missing from the sums. */
export async function budgets(
  context: Context,
  { prefix }: { readonly prefix: string | undefined },
): Promise<void> {
  const { output } = context;
  const client = await context.client();
  const targets = await findInstances(client, prefix);
  const urls = targets.instances.map(({ url }) => url);
  const { instances, problems } = await readOverview(targets, {
    ...(await requestOptionsOf(context, urls)),
    store: () => Promise.resolve({ client, prefix }),
  });
  const all = instances.flatMap(({ status }) => status ?? []);
  const usage = budgetUsageOf(all);
  const { pools, total } = usage;
  const heading = ["budget", "pool", "series", "share", "used", "limit", "rejected", "state"];
  await output.print(usage, () =>
    pools.length === 0
      ? ""
      : formatTable(
          heading,
          pools.map((pool) => cellsOf(pool, context.now())),
        ),
  );
  const led = new Set(all.flatMap(({ state, shardSet }) => (state === "leader" ? [shardSet] : [])));
  const unled = [...instances, ...targets.missing].some(
    ({ shardSet }) => shardSet !== undefined && !led.has(shardSet),
  );
  if (unled || led.size === 0)
    throw new Failure(
      "error",
      ["Cannot count all series: a leader is missing", ...problems].join("\n"),
    );
  if (pools.length === 0) output.note('No budget has a pool; add "budgets" to a rule file');
  else if (total !== undefined)
    output.note(
      `All pools have ${pools.reduce((sum, each) => sum + each.series, 0)} of ${total} series`,
    );
}

function cellsOf(status: PoolStatus, nowMillis: number): readonly string[] {
  const { budget, pool, series, share, limit, rejectedSamples } = status;
  const used = `${Math.floor((100 * series) / share)}%`;
  const numbers = [series, share, used, limit ?? "-", rejectedSamples].map(String);
  return [budget, pool === "" ? "-" : pool, ...numbers, stateOf(status, nowMillis)];
}

function stateOf({ isEnforced, exceeded, series, share }: PoolStatus, nowMillis: number): string {
  if (!isEnforced) return "not yet in force";
  if (exceeded !== undefined) return describeRejections(exceeded, nowMillis);
  return series > share ? "above its share" : "ok";
}
