import { type Namespace, type Namespaces, type NamespaceSnapshot } from "../model.ts";
import { MessageReader } from "./message-reader.ts";
import { MessageWriter } from "./message-writer.ts";
import { refuseUnsupported } from "./unsupported.ts";

/**
 * Decodes the value of `/namespaces`.
 *
 * @throws {@link StoredFormError} if the bytes are damaged.
 */
export function decodeNamespaces(bytes: Uint8Array): Namespaces {
  const unsupported: string[] = [];
  const message = new MessageReader(bytes, "namespaces", unsupported);
  const namespaces = message.finish(message.messages(1, "namespace", readNamespace));
  return unsupported.length === 0 ? { namespaces } : { namespaces, unsupported };
}

/**
 * Encodes the value of `/namespaces`, byte for byte as M3 does.
 *
 * @throws {@link UnsupportedRulesError} if it would lose what a newer M3 has stored.
 */
export function encodeNamespaces(all: Namespaces): Uint8Array {
  refuseUnsupported("the list of namespaces", all.unsupported);
  return new MessageWriter().messages(1, all.namespaces.map(writeNamespace)).finish();
}

function readNamespace(message: MessageReader): Namespace {
  return message.finish({
    name: message.text(1),
    snapshots: message.messages(2, "snapshot", readSnapshot),
  });
}

function readSnapshot(message: MessageReader): NamespaceSnapshot {
  return message.finish({
    forRuleSetVersion: Number(BigInt.asIntN(32, message.integer(1))),
    tombstoned: message.flag(2),
    lastUpdatedAtNanos: message.integer(3),
    lastUpdatedBy: message.text(4),
  });
}

function writeNamespace({ name, snapshots }: Namespace): MessageWriter {
  return new MessageWriter().text(1, name).messages(2, snapshots.map(writeSnapshot));
}

function writeSnapshot(snapshot: NamespaceSnapshot): MessageWriter {
  return new MessageWriter()
    .integer(1, BigInt(snapshot.forRuleSetVersion))
    .flag(2, snapshot.tombstoned)
    .integer(3, snapshot.lastUpdatedAtNanos)
    .text(4, snapshot.lastUpdatedBy);
}
