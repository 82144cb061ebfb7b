import { catalogParts } from "@quorate/client";
import { nearestName } from "@quorate/encoding";
import { formatInstant, oneLine } from "@quorate/operations";
import { CommandLineError } from "@quorate/program";
import { type Catalog, type HistoryEntry, readHistory } from "@quorate/registry";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { formatTable } from "../program/table.ts";
import { type InstanceRow, toRow } from "./instance-row.ts";
import { catalogOf } from "./open.ts";

const statuses = ["passing", "warning", "critical", "maintenance"] as const;

/** Lists all services. */
export async function list(context: Context, flags: { readonly prefix: string }): Promise<void> {
  using catalog = await catalogOf(context, flags.prefix);
  const rows = namesIn(catalog).map((service) => {
    const instances = catalog.service(service).instances.map(toRow);
    const counts = { passing: 0, warning: 0, critical: 0, maintenance: 0 };
    for (const { status } of instances) counts[status]++;
    return { service, ...counts, tags: [...new Set(instances.flatMap(({ tags }) => tags))].sort() };
  });
  await context.output.print(rows, () =>
    formatTable(
      ["service", ...statuses, "tags"],
      rows.map((row) => [
        oneLine(row.service),
        ...statuses.map((status) => String(row[status])),
        oneLine(row.tags.join(", ")),
      ]),
    ),
  );
  if (rows.length === 0)
    context.output.note(
      'There are no services. "quoratectl run" and "quoratectl services register" add one.',
    );
}

/** Flags of `quoratectl services show`. */
export interface ShowFlags {
  readonly available: boolean;
  readonly history: boolean;
  readonly id: string | undefined;
  readonly changes: number;
  readonly prefix: string;
}

/** Lists the instances of a service, and their last changes. */
export async function show(
  context: Context,
  flags: ShowFlags,
  [name = ""]: readonly string[],
): Promise<void> {
  if (flags.available && flags.history)
    throw new CommandLineError(["--available and --history are given: expected one of them"]);
  using catalog = await catalogOf(context, flags.prefix, catalogParts.service(name));
  const { instances, available } = catalog.service(name);
  const isWanted = ({ id }: { readonly id: string }): boolean => (flags.id ?? id) === id;
  const root = `${flags.prefix}history/`;
  const hasHistory = flags.history || (context.output.format === "table" && !flags.available);
  const history = hasHistory
    ? await readHistory(catalog.client, name, {
        root,
        instances,
        isWanted,
        nodeNameOf: (host) => catalog.read([catalogParts.nodes], () => catalog.nodeNameOf(host)),
        limit: flags.changes,
      })
    : [];
  const denial = `the user may not read "${root}services/${name.toLowerCase()}/"`;
  if (flags.history) {
    if (history === undefined)
      throw new Failure("serverError", `Cannot read the history: ${denial}`);
    return await context.output.print(history, () => formatHistory(history));
  }
  const changes = history?.length ? `Last changes:\n${formatHistory(history)}` : "";
  if (!instances.some(({ definition }) => isWanted(definition))) {
    context.output.write(changes);
    const meant =
      changes || instances.length > 0
        ? undefined
        : await catalog.read([catalogParts.whole], () => nearestName(name, namesIn(catalog)));
    const remedy =
      meant === undefined
        ? 'see "quoratectl services list"'
        : `did you mean ${JSON.stringify(meant)}?`;
    const which = flags.id === undefined ? "an instance" : `instance "${flags.id}"`;
    throw new Failure("error", `Cannot find ${which} of "${name}": ${remedy}`);
  }
  const rows = (flags.available ? available : instances).map(toRow).filter(isWanted);
  await context.output.print(rows, () => formatInstances(rows) + (changes && `\n${changes}`));
  if (history === undefined) context.output.note(`The last changes are left out: ${denial}.`);
}

function formatInstances(rows: readonly InstanceRow[]): string {
  const hasWeights = rows.some(({ weight }) => weight !== 1);
  return formatTable(
    ["id", "node", "address", "tags", ...(hasWeights ? ["weight"] : []), "status", "since", "why"],
    rows.map(({ id, node, address, tags, weight, status, sinceMillis, problems }) => [
      ...[id, node, address, tags.join(", ")].map(oneLine),
      ...(hasWeights ? [String(weight)] : []),
      status,
      sinceMillis === null ? "" : formatSecond(sinceMillis),
      problems.join("\n"),
    ]),
  );
}

function formatHistory(history: readonly HistoryEntry[]): string {
  return formatTable(
    ["time", "id", "node", "check", "status", "output"],
    history.map(({ atMillis, id, node, check, status, output }) => [
      formatSecond(atMillis),
      ...[id, node, check, status, output].map(oneLine),
    ]),
  );
}

function formatSecond(millis: number): string {
  return formatInstant(Math.floor(millis / 1_000) * 1_000);
}

function namesIn(catalog: Catalog): readonly string[] {
  return catalog
    .services()
    .flatMap(({ instances }) => instances[0]?.definition.service ?? [])
    .sort();
}
