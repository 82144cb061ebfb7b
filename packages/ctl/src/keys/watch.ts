import { EventEventType } from "@quorate/api";
import type { WatchEvent } from "@quorate/client";
import { CommandLineError } from "@quorate/program";
import { runChild } from "../program/child.ts";
import type { Context } from "../program/context.ts";
import { printResult, wireForm } from "../program/etcdctl-output.ts";
import { Failure } from "../program/failure.ts";
import { quote } from "./go-string.ts";
import { rangeOf, spanOf } from "./key-range.ts";
import { pairLines } from "./pairs.ts";

interface WatchFlags {
  readonly prefix: boolean;
  readonly rev: number | undefined;
  readonly prevKv: boolean;
  readonly progressNotify: boolean;
  readonly hex: boolean;
}

/** Prints changes until it is interrupted. */
export async function watch(
  context: Context,
  flags: WatchFlags,
  operands: readonly string[],
): Promise<void> {
  const { output, afterDashes: command, signal } = context;
  const keys = operands.slice(0, operands.length - command.length);
  if (keys.length < 1 || keys.length > 2)
    throw new CommandLineError(["expected KEY [END], and -- before a COMMAND"]);
  const span = spanOf(flags, keys);
  const client = await context.client();
  // One read first, to fail at once at a wrong endpoint, where a watch would retry for ever.
  const { header } = await client.range(span.key, { countOnly: true, serializable: true });
  const watcher = client.watch(rangeOf(span), {
    startRevision: flags.rev ?? 0,
    previous: flags.prevKv,
    progress: flags.progressNotify,
    signal,
  });
  for await (const batch of watcher.batches()) {
    const events = batch.kind === "events" ? batch.events : [];
    const form = {
      Header: wireForm("ResponseHeader", { clusterId: header.clusterId, revision: batch.revision }),
      Events: events.map(({ type, kv, previous }) =>
        wireForm("Event", {
          type: type === "put" ? EventEventType.PUT : EventEventType.DELETE,
          kv,
          prevKv: previous,
        }),
      ),
      CompactRevision: 0,
      Canceled: false,
      Created: false,
    };
    const lines = events.flatMap(({ type, kv, previous }) => [
      type.toUpperCase(),
      ...pairLines([previous, kv], flags),
    ]);
    if (output.format === "yaml") output.write("---\n");
    await printResult(
      output,
      form,
      batch.kind === "events" ? lines : [`progress notify: ${batch.revision}`],
    );
    if (command.length > 0) for (const event of events) await runFor(context, event);
  }
}

async function runFor(context: Context, { type, kv }: WatchEvent): Promise<void> {
  context.signal.throwIfAborted();
  const code = await runChild(context, context.afterDashes, {
    ETCD_WATCH_REVISION: String(kv.modRevision),
    ETCD_WATCH_EVENT_TYPE: `"${type.toUpperCase()}"`,
    ETCD_WATCH_KEY: quote(kv.key),
    ETCD_WATCH_VALUE: quote(kv.value),
  });
  if (code !== 0)
    throw new Failure("error", `The command ended with ${code} at revision ${kv.modRevision}`);
}
