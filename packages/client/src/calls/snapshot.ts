import { createHash } from "node:crypto";

import { services } from "@quorate/api";

import { TransportError } from "../errors.ts";
import { checkOptions } from "../option-names.ts";
import { memberCallOptionNames, type MemberCallOptions } from "./service-calls.ts";
import type { Transport } from "./transport.ts";

const digestBytes = 32;

/**
 * Streams a member's database image with its digest, as etcd's tools store it, and checks it.
 *
 * The last chunk is the SHA-256 of everything before it. It is yielded too, so writing all chunks
 * to a file produces a file that those tools accept.
 * @internal
 */
export async function* readSnapshot(
  transport: Transport,
  options: MemberCallOptions,
): AsyncGenerator<Uint8Array, void, undefined> {
  checkOptions("read a snapshot", options, memberCallOptionNames);
  const method = services.maintenance.snapshot;
  const hash = createHash("sha256");
  let tail: Uint8Array | undefined;
  for await (const { blob } of transport.serverStream(method, {}, options)) {
    if (tail !== undefined) hash.update(tail);
    tail = blob;
    if (blob.length > 0) yield blob;
  }
  if (tail?.length === digestBytes && hash.digest().equals(tail)) return;
  throw new TransportError("malformed-answer", "Snapshot failed: digest missing or wrong", {
    grpcCode: 15,
    method: method.path,
    endpoint: options.endpoint ?? "",
    isOutcomeUnknown: false,
  });
}
