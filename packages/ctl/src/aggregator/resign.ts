import { createTicket, shardSetPrefix } from "@quorate/placement";
import { setTimeout as pause } from "node:timers/promises";
import { readInstanceStatus, requestPath } from "@quorate/operations";
import { parseFields } from "@quorate/platform";
import { CommandLineError } from "@quorate/program";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { checkUrls, requestOptionsOf } from "./instance-flags.ts";
import { openPlacement } from "./placement-access.ts";

/** Flags of `quoratectl aggregator resign`. */
export interface ResignFlags {
  readonly url: string | undefined;
  readonly prefix: string | undefined;
  readonly force: boolean;
}

const pauseMillis = 100;

/** Makes an instance resign as leader, and waits until another replica leads. */
export async function resign(context: Context, { url, prefix, force }: ResignFlags): Promise<void> {
  if (url === undefined) {
    throw new CommandLineError(["--url is missing: expected that of an instance"]);
  }
  checkUrls([url]);
  const { output, signal } = context;
  const options = await requestOptionsOf(context, [url]);
  const { id, state, shardSet, leader } = await readInstanceStatus(url, options);
  if (state !== "leader") {
    output.note(`"${id}" does not lead${leader === null ? "" : `: "${leader.id}" does`}.`);
    return;
  }
  const authorization = await authorizationOf(context, prefix, shardSet ?? 0);
  const { status, body } = await requestPath(url, force ? "resign?force" : "resign", options, {
    method: "POST",
    headers: authorization === undefined ? {} : { authorization },
  });
  if (status === 401 || status === 403) {
    const needed = "--user, or --cert and --key, of a user who may write the aggregator's keys";
    throw new Failure("error", `"${id}" refuses to resign (${status}): expected ${needed}`);
  }
  if (status === 409)
    throw new Failure("error", `"${id}" does not resign. ${String(parseFields(body)["error"])}`);
  if (status !== 200) {
    throw new Failure("serverError", `"${id}" cannot resign: it answers ${status}: ${body}`);
  }
  const end = performance.now() + options.timeoutMillis;
  while (performance.now() < end) {
    const { leader: next } = await readInstanceStatus(url, options);
    if (next?.id === id) {
      const problem = "no other replica is in sync; start one, or wait until it has caught up";
      throw new Failure("error", `"${id}" still leads shard set ${shardSet}: ${problem}`);
    }
    if (next !== null) {
      output.note(`"${next.id}" leads shard set ${shardSet} now.`);
      return;
    }
    await pause(pauseMillis, undefined, { signal });
  }
  throw new Failure("error", `Nobody leads shard set ${shardSet} yet: look at the store`);
}

/**
 * The `Authorization` header for `POST /resign`. An instance may serve plain HTTP, so if the store
 * uses TLS the header carries a ticket: no password is sent unencrypted, and users who sign in by
 * certificate are covered too.
 */
async function authorizationOf(
  context: Context,
  prefix: string | undefined,
  shardSet: number,
): Promise<string | undefined> {
  const { cacert, cert, endpoints } = context.globals;
  if (cacert !== undefined || cert !== undefined || endpoints.join().includes("https:")) {
    const store = await openPlacement(context, { prefix });
    return await createTicket(store.client, shardSetPrefix(store.prefix, shardSet));
  }
  const auth = await context.credentials();
  return auth && `Basic ${Buffer.from(`${auth.user}:${auth.password}`).toString("base64")}`;
}
