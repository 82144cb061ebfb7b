import { catalogParts } from "@quorate/client";
import { formatInstant, oneLine } from "@quorate/operations";
import { NodeTimers, sleep } from "@quorate/platform";
import { type Instance, type Service, serviceTopic } from "@quorate/registry";
import type { Context } from "../program/context.ts";
import { type InstanceRow, paintStatus, toRow } from "./instance-row.ts";
import { catalogOf } from "./open.ts";

type Instances = ReadonlyMap<string, Instance>;

/**
 * A catalog of this age is reported as stale. A healthy one is confirmed by the store every two
 * seconds.
 */
const staleMillis = 10_000;

/** Prints instances as they come, change and go, until it is interrupted. */
export async function watch(
  context: Context,
  flags: { readonly prefix: string },
  [name]: readonly string[],
): Promise<void> {
  const parts = name === undefined ? [] : [catalogParts.service(name)];
  using catalog = await catalogOf(context, flags.prefix, ...parts);
  let known: ReadonlySet<Service> = new Set();
  const update = (): void => {
    const present = new Set(name === undefined ? catalog.services() : [catalog.service(name)]);
    // An unchanged service keeps the same object, so only new objects are compared.
    printChanges(context, instancesOf(known, present), instancesOf(present, known));
    known = present;
  };
  catalog.subscribe(name === undefined ? "checks" : serviceTopic(name), update);
  update();
  const timers = new NodeTimers();
  let wasStale = false;
  while (await sleep(timers, 1_000, context.signal)) {
    const isStale = catalog.ageMillis > staleMillis;
    if (isStale !== wasStale)
      context.output.note(
        isStale ? "The store does not respond: changes are not seen." : "The store responds again.",
      );
    wasStale = isStale;
  }
  context.signal.throwIfAborted();
}

function instancesOf(services: ReadonlySet<Service>, except: ReadonlySet<Service>): Instances {
  const changed = [...services].filter((service) => !except.has(service));
  return new Map(changed.flatMap(({ instances }) => instances.map((each) => [each.key, each])));
}

function printChanges(context: Context, known: Instances, present: Instances): void {
  for (const [key, instance] of known)
    if (!present.has(key)) print(context, "removed", toRow(instance));
  for (const [key, instance] of present) {
    const before = known.get(key);
    if (before === instance) continue;
    const row = toRow(instance);
    if (before === undefined) print(context, "added", row);
    else if (JSON.stringify(toRow(before)) !== JSON.stringify(row)) print(context, "changed", row);
  }
}

function print(
  { output, now }: Context,
  event: "added" | "changed" | "removed",
  row: InstanceRow,
): void {
  const atMillis = now();
  if (output.format !== "table") {
    // A line of JSON is also valid YAML.
    const start = output.format === "yaml" ? "--- " : "";
    return output.write(`${start}${JSON.stringify({ event, atMillis, ...row })}\n`);
  }
  const time = formatInstant(Math.floor(atMillis / 1_000) * 1_000);
  const health = event === "removed" ? [] : [paintStatus(output, row.status), ...row.problems];
  const names = [row.service, row.id, row.address].map(oneLine);
  output.write(`${[time, event.padEnd(7), ...names, ...health].join("  ")}\n`);
}
