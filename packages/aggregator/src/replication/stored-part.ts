/** The wire format of a part's head, which both 0.3.0 and this release understand. */
import type { Clock } from "@quorate/platform";
import { Refusals } from "../entrance/refusals.ts";
import type { RoutedPart } from "../model/routed-part.ts";
import { heartbeatMillis } from "../model/times.ts";

type Head = Omit<RoutedPart, "compressed">;

/** The fields that only 0.2.0 and 0.3.0 use. */
interface StoredHead extends Head {
  readonly isDirect?: boolean | undefined;
  readonly isForwarded?: boolean | undefined;
  readonly held?: { readonly source: string; readonly oldestMillis: number } | undefined;
}

export function encodeHead({ heldMillis = 0, ...head }: Head, clock: Clock): string {
  const { revisions, via } = head;
  const stored: StoredHead = {
    ...head,
    isDirect: revisions === undefined || undefined,
    isForwarded: via !== undefined || undefined,
    held:
      heldMillis > heartbeatMillis
        ? { source: "a router", oldestMillis: clock.wallMillis() - heldMillis }
        : undefined,
  };
  return JSON.stringify(stored);
}

/**
 * Decodes the heads of one connection. A 0.3.0 router reports single requests, from which its
 * watermark is derived.
 */
export function headReader(address: string, clock: Clock): (fields: object) => Head {
  const refusals = new Refusals([]);
  return (fields) => {
    const { isDirect: _, isForwarded, held, ...head } = toStoredHead(fields);
    const via = head.via ?? (isForwarded === true ? "" : undefined);
    if (head.watermark !== undefined) return { ...head, via };
    const nowMillis = clock.monotonicMillis();
    if (held) refusals.add(nowMillis, nowMillis - (clock.wallMillis() - held.oldestMillis));
    if (head.windowsMillis === undefined) return { ...head, via };
    const heldMillis = Math.max(0, nowMillis - refusals.oldestMillis(nowMillis));
    // This process's monotonic time means nothing to another process, so the entrance's name
    // includes our pid.
    const entrance = `the router at ${address}/${process.pid}`;
    return { ...head, via, watermark: { entrance, sentMillis: nowMillis, heldMillis } };
  };
}

function toStoredHead(fields: object): StoredHead {
  if (!Number.isInteger(Reflect.get(fields, "shardSet")))
    throw new TypeError("The part names no shard set");
  return fields as StoredHead;
}
