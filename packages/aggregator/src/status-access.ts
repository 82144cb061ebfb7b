/**
 * Who may read which parts of `/status`. Anyone may read its numbers and states. Texts that may
 * quote tenants, senders, labels, rules or a receiver's response need the permission that the
 * instance's state needs.
 */
import type { IncomingMessage } from "node:http";
import type { Access } from "@quorate/http";
import { type AggregatorStatus, redactStatus } from "@quorate/placement";
import { type Timers, within } from "@quorate/platform";
import { statusDeadlineMillis } from "./status.ts";

export interface StatusAccess {
  /** Admits the callers who may write the shard set's keys. */
  readonly writer: Access<unknown>;
  readonly isStoreSilent: boolean;
  readonly timers: Timers;
}

const hidden = "(hidden: needs credentials; see the instance's log)";

/**
 * The status as the caller may see it. If the store cannot say who the caller is, texts are hidden.
 */
export async function statusFor(
  request: IncomingMessage,
  status: AggregatorStatus,
  access: StatusAccess,
): Promise<AggregatorStatus> {
  const redacted = redactStatus(status, hidden);
  // Most of the time there is nothing to hide, and the store need not be asked.
  if (JSON.stringify(redacted) === JSON.stringify(status)) return status;
  return (await isAdmitted(request, access)) ? status : { ...redacted, isRedacted: true };
}

async function isAdmitted(request: IncomingMessage, access: StatusAccess): Promise<boolean> {
  const { writer, isStoreSilent, timers } = access;
  if (isStoreSilent) return false;
  try {
    const admitted = Promise.resolve(writer.admit(request, () => undefined)).then(() => true);
    return (await within(timers, statusDeadlineMillis, admitted)) ?? false;
  } catch {
    return false;
  }
}
