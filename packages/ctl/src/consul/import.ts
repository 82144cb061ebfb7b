/** `quoratectl consul import`. */
import { managementId, parseWith, tokenBody } from "@quorate/consul-api";
import { HttpError } from "@quorate/http";
import { CommandLineError } from "@quorate/program";
import { z } from "zod";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { formatTable } from "../program/table.ts";
import { copyAcls } from "./copy-acls.ts";
import { copyKeys } from "./copy-keys.ts";
import { copyServices } from "./copy-services.ts";
import type { Counts, Job } from "./job.ts";
import { noteUnsupported } from "./unsupported.ts";
import { jsonOf, openSource, refusal, type Source } from "./source.ts";

/** Flags of `quoratectl consul import`. */
export interface ImportFlags {
  readonly tokenFile: string | undefined;
  readonly only: readonly string[];
  readonly prune: boolean;
  readonly unchecked: boolean;
  readonly dryRun: boolean;
  readonly prefix: string;
}

/**
 * The steps in order. ACLs come first, so that keys are never readable without the rules that
 * protect them.
 */
const steps = { acls: copyAcls, services: copyServices, keys: copyKeys };
const agentSelf = z.object({
  Config: z.object({ Datacenter: z.string() }),
  DebugConfig: z
    .object({
      ACLDefaultPolicy: z.string(),
      ACLEnableKeyListPolicy: z.boolean(),
      ACLResolverSettings: z.object({ ACLDefaultPolicy: z.string() }),
    })
    .partial()
    .default({}),
});

/** Copies a running Consul into the store, and prints a summary. */
export async function importConsul(
  context: Context,
  flags: ImportFlags,
  [address]: readonly string[],
): Promise<void> {
  const { output, signal } = context;
  const unknown = flags.only.find((name) => !Object.hasOwn(steps, name));
  if (unknown !== undefined)
    throw new CommandLineError([`--only has "${unknown}": expected keys, services or acls`]);
  const source = await openSource(context, address, flags.tokenFile);
  const counts: Record<string, Counts> = {};
  const leftOut: string[] = [];
  const writes: (() => Promise<unknown>)[] = [];
  const kept: Disposable[] = [];
  using _kept = { [Symbol.dispose]: () => kept.forEach((each) => each[Symbol.dispose]()) };
  let told = 0;
  const tell = (): void => {
    for (const what of leftOut.slice(told))
      if (output.format === "table") output.write(`Left out: ${what}\n`);
      else output.note(`Left out: ${what}`);
    told = leftOut.length;
  };
  let progress = (): string => `Reading ${source.origin}`;
  const copy = async (): Promise<readonly string[]> => {
    const hasAcls = await checkToken(source);
    const { Config, DebugConfig } = parseWith(agentSelf, await source.get("agent/self"));
    const job: Job = {
      source,
      client: await context.client(),
      signal,
      prefix: flags.prefix,
      datacenter: Config.Datacenter,
      isPruning: flags.prune,
      isCopyingUnchecked: flags.unchecked,
      plan: (write) => void writes.push(write),
      keep: (resource) => void kept.push(resource),
      countsOf: (kind, total) => {
        const own = (counts[kind] = { added: 0, changed: 0, same: 0, extra: 0 });
        progress = () => `Compared ${own.added + own.changed + own.same} of ${total} ${kind}`;
        return own;
      },
      leaveOut: (what) => void leftOut.push(what),
    };
    for (const [name, step] of Object.entries(steps))
      if ((flags.only.length === 0 || flags.only.includes(name)) && (name !== "acls" || hasAcls))
        await step(job);
    await noteUnsupported(job);
    tell();
    for (const [at, write] of flags.dryRun ? [] : writes.entries()) {
      signal.throwIfAborted();
      progress = () => `Writing part ${at + 1} of ${writes.length}`;
      await write().finally(tell);
    }
    const policy =
      DebugConfig.ACLResolverSettings?.ACLDefaultPolicy ?? DebugConfig.ACLDefaultPolicy ?? "deny";
    return [
      `--datacenter=${Config.Datacenter}`,
      ...(hasAcls ? [`--acl-default-policy=${policy}`] : []),
      ...(DebugConfig.ACLEnableKeyListPolicy === true ? ["--acl-enable-key-list-policy"] : []),
    ];
  };
  const agentFlags = await output
    .withProgress(() => progress(), copy)
    .catch((error: unknown) => {
      throw error instanceof HttpError
        ? new Failure("serverError", `Cannot copy ${source.origin}: ${error.message}`)
        : error;
    });
  await output.print({ isDryRun: flags.dryRun, counts, leftOut, agentFlags }, () =>
    [
      formatTable(
        ["KIND", "ADDED", "CHANGED", "SAME", flags.prune ? "REMOVED" : "ONLY HERE"],
        Object.entries(counts).map(([kind, { added, changed, same, extra }]) => [
          kind,
          ...[added, changed, same, extra].map(String),
        ]),
      ),
      `Start the agents with ${agentFlags.join(" ")}\n`,
      flags.dryRun ? "This was a dry run: nothing has changed.\n" : "",
    ].join(""),
  );
}

/**
 * Requires a management token if Consul has ACLs. Consul silently omits what a token may not read,
 * so with any other token the copy would be incomplete without an error.
 *
 * @returns Whether ACLs are enabled.
 */
async function checkToken(source: Source): Promise<boolean> {
  const reply = await source.send("acl/token/self");
  if (reply.status === 401 && reply.body.includes("ACL support disabled")) return false;
  if (reply.status !== 200) throw refusal(source.origin, "acl/token/self", reply);
  if (parseWith(tokenBody, jsonOf(reply)).policies.some(({ id }) => id === managementId))
    return true;
  throw new Failure(
    "serverError",
    `Cannot copy ${source.origin}: expected a token with the policy global-management in --token-file or CONSUL_HTTP_TOKEN`,
  );
}
