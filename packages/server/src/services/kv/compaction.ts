import { encodeCompactionRequest } from "@quorate/api";
import { propose, whenLinearizable } from "../calls.ts";
import type { ServiceContext } from "../service-context.ts";
import { ServiceError } from "../status.ts";

/**
 * Compacts through the log, as a client would, if this member leads. A quorum confirms that first:
 * a process that was suspended for a while still believes that it is the leader.
 *
 * Rejects if the compaction is refused or not committed, or if another member leads.
 */
export async function compactThroughLog(context: ServiceContext, revision: number): Promise<void> {
  await new Promise<void>((resolve, reject) => whenLinearizable(context, reject, resolve));
  if (!context.member.isLeader) throw new ServiceError("not-leader");
  await new Promise<void>((resolve, reject) => {
    const message = { revision, physical: false };
    propose(context, {
      decoded: { kind: "compact", message },
      bytes: encodeCompactionRequest(message),
      onError: reject,
      onResponse: () => {
        resolve();
      },
    });
  });
}
