import type { Client, KeyValue, RangeOptions, RangeResult } from "@quorate/client";
import { CommandLineError } from "@quorate/program";
import type { Context } from "../program/context.ts";
import { headerFields, jsonLine, printResult, wireForm } from "../program/etcdctl-output.ts";
import { Failure } from "../program/failure.ts";
import type { GetFlags } from "./flags.ts";
import { quote } from "./go-string.ts";
import { rangeOf, type Span, spanOf } from "./key-range.ts";
import { pairLines } from "./pairs.ts";

const pageSize = 1000;

/** A read whose pairs arrive in pages. */
interface Read extends Pick<RangeResult, "header" | "count" | "more"> {
  readonly pages: AsyncIterable<readonly KeyValue[]>;
}

/** Prints keys and values. */
export async function get(
  context: Context,
  flags: GetFlags,
  operands: readonly string[],
): Promise<void> {
  const { output } = context;
  const span = spanOf(flags, operands);
  const options = rangeOptionsOf(flags);
  const isFields = context.globals.output === "fields";
  if ((flags.raw || flags.printValueOnly) && (isFields || output.format !== "table")) {
    throw new CommandLineError([
      "--raw and --print-value-only print no other format: leave --output out",
    ]);
  }
  if (flags.raw) return printRaw(context, span, flags);
  const { pages, ...summary } = await read(await context.client(), span, options);
  const print = (lines: ReadonlyArray<string | Uint8Array>): void =>
    output.writeData(lines.flatMap((line) => [line, "\n"]));
  if (output.format === "json") {
    await printJson(context, { pages, ...summary });
  } else if (output.format === "yaml") {
    const kvs: KeyValue[] = [];
    for await (const page of pages) for (const pair of page) kvs.push(pair);
    await printResult(output, wireForm("RangeResponse", { ...summary, kvs }), []);
  } else if (isFields) {
    print(headerFields(summary.header));
    for await (const page of pages) print(page.flatMap(fieldsOf));
    print([`"More" : ${summary.more}`, `"Count" : ${summary.count}`]);
  } else if (flags.countOnly) {
    print([String(summary.count)]);
  } else {
    for await (const page of pages) print(pairLines(page, flags));
  }
}

/**
 * Converts the flags of `get` into range options.
 * @throws {@link CommandLineError} if flags conflict.
 */
export function rangeOptionsOf(flags: GetFlags): RangeOptions {
  const { keysOnly, countOnly, sortBy = "key", order = "ascend" } = flags;
  if ([keysOnly, countOnly, flags.raw].filter(Boolean).length > 1) {
    throw new CommandLineError(["expected only one of --keys-only, --count-only and --raw"]);
  }
  if (
    countOnly &&
    (flags.minModRev || flags.maxModRev || flags.minCreateRev || flags.maxCreateRev)
  ) {
    throw new CommandLineError([
      "--count-only counts the whole range: to filter by revision, use --keys-only",
    ]);
  }
  const by =
    sortBy === "create" ? "create-revision" : sortBy === "modify" ? "mod-revision" : sortBy;
  return {
    revision: flags.rev ?? 0,
    limit: flags.limit ?? 0,
    keysOnly,
    countOnly,
    serializable: flags.consistency === "s",
    minModRevision: flags.minModRev ?? 0,
    maxModRevision: flags.maxModRev ?? 0,
    minCreateRevision: flags.minCreateRev ?? 0,
    maxCreateRevision: flags.maxCreateRev ?? 0,
    ...((by !== "key" || order === "descend") && {
      sort: { by, order: order === "descend" ? "descending" : "ascending" },
    }),
  };
}

async function read(client: Client, span: Span, options: RangeOptions): Promise<Read> {
  const { limit = 0, keysOnly = false, serializable = false } = options;
  // A sorted or filtered read is not paged: the store would scan the whole range again for each
  // page.
  const isPaged = !(
    options.sort ||
    options.minModRevision ||
    options.maxModRevision ||
    options.minCreateRevision ||
    options.maxCreateRevision
  );
  const wanted = limit || Infinity;
  const first = await client.range(
    rangeOf(span),
    isPaged ? { ...options, limit: Math.min(wanted, pageSize) } : options,
  );
  const last = first.kvs.at(-1);
  async function* pages(): AsyncGenerator<readonly KeyValue[]> {
    yield first.kvs;
    let left = wanted - first.kvs.length;
    if (!first.more || last === undefined || left <= 0) return;
    const rest = rangeOf({ key: Buffer.concat([last.key, Uint8Array.of(0)]), end: span.end });
    const revision = options.revision || first.revision;
    for await (const { kvs } of client.pages(rest, {
      revision,
      keysOnly,
      serializable,
      pageSize,
    })) {
      yield kvs.slice(0, left);
      left -= kvs.length;
      if (left <= 0) return;
    }
  }
  const more = first.more && (!isPaged || first.count > wanted);
  return { header: first.header, count: first.count, more, pages: pages() };
}

async function printRaw({ output, client }: Context, span: Span, flags: GetFlags): Promise<void> {
  if (span.end.length > 0) throw new CommandLineError(["--raw prints one value: expected one KEY"]);
  const [pair] = (await (await client()).range(span.key, rangeOptionsOf(flags))).kvs;
  if (pair === undefined) throw new Failure("error", `Key ${quote(span.key)} does not exist`);
  output.writeData([pair.value]);
}

/** Streams the pages as one JSON object, as if the store had sent a single response. */
async function printJson({ output }: Context, { header, pages, more, count }: Read): Promise<void> {
  output.write(`{"header":${jsonLine(wireForm("ResponseHeader", header))}`);
  let hasPairs = false;
  for await (const page of pages) {
    if (page.length === 0) continue;
    const pairs = page.map((pair) => jsonLine(wireForm("KeyValue", pair)));
    output.writeData([
      hasPairs ? "," : ',"kvs":[',
      ...pairs.flatMap((pair) => [",", pair]).slice(1),
    ]);
    hasPairs = true;
  }
  output.write(
    `${hasPairs ? "]" : ""}${more ? ',"more":true' : ""}${count > 0 ? `,"count":${count}` : ""}}\n`,
  );
}

function fieldsOf(pair: KeyValue): string[] {
  return [
    `"Key" : ${quote(pair.key)}`,
    `"CreateRevision" : ${pair.createRevision}`,
    `"ModRevision" : ${pair.modRevision}`,
    `"Version" : ${pair.version}`,
    `"Value" : ${quote(pair.value)}`,
    `"Lease" : ${pair.lease}`,
  ];
}
