import { acceptStore, readHistory } from "@quorate/client";
import { confirm } from "../program/confirm.ts";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";

/** `quoratectl recover --accept`: tells all programs to accept the store as it is. */
export async function accept(
  context: Context,
  flags: { readonly yes: boolean; readonly "dry-run": boolean },
): Promise<void> {
  const client = await context.client();
  const history = await readHistory(client);
  if (history === undefined) {
    throw new Failure(
      "error",
      "Cannot accept the store: etcd states no history. Delete known-store.json in the --data-dir of each program, and restart it.",
    );
  }
  const { header, hasUsers } = history;
  const cluster = header?.clusterId.toString(16);
  const revision = header?.revision;
  const lines = [
    `Agents and aggregators will follow cluster ${cluster} as it is, at revision ${revision}.`,
    hasUsers
      ? "Users and tokens that were deleted after these data were written work again."
      : "It has no users, so agents without --acl-default-policy will admit everybody.",
  ];
  await context.output.print({ cluster, revision, hasUsers }, () => `${lines.join("\n")}\n`);
  if (flags["dry-run"]) return;
  await confirm(context, flags, { needsYes: true, describe: () => "No data are changed." });
  await acceptStore(client, history);
  context.output.note("Accepted. The programs follow within seconds, without a restart.");
}
