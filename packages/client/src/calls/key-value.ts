import { isUtf8 } from "node:buffer";
import type { KeyValue as KeyValueMessage, ResponseHeader as HeaderMessage } from "@quorate/api";

import { toText } from "../bytes.ts";
import { toBase64, withJsonForm } from "../json-form.ts";

/**
 * One stored pair.
 *
 * `key` and `value` are views of the response they arrived in, which stays in memory as long as one
 * of them is referenced. Copy (`value.slice()`) what you keep for long.
 */
export class KeyValue {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** Revision at which the key was last created. Serves as its fencing token. */
  readonly createRevision: number;
  /** Revision of the last change. */
  readonly modRevision: number;
  /** 1 after creation, incremented by each change; 0 in a deletion. */
  readonly version: number;
  /** Lease the key is bound to; 0n for none. */
  readonly lease: bigint;

  /** @param namespaceLength - Bytes at the head of the key that belong to the namespace. */
  constructor(message: KeyValueMessage, namespaceLength: number = 0) {
    this.key = namespaceLength === 0 ? message.key : message.key.subarray(namespaceLength);
    this.value = message.value;
    this.createRevision = message.createRevision;
    this.modRevision = message.modRevision;
    this.version = message.version;
    this.lease = message.lease;
  }

  /** The key read as UTF-8. */
  keyText(): string {
    return toText(this.key);
  }

  /** The value read as UTF-8. */
  text(): string {
    return toText(this.value);
  }

  /**
   * The value parsed as JSON; check its shape before use.
   *
   * @throws SyntaxError when it is not JSON.
   */
  json(): unknown {
    return JSON.parse(this.text());
  }

  /**
   * The pair for `JSON.stringify`, with key, value and lease as texts. Bytes that are not UTF-8 are
   * in `keyBase64` or `valueBase64` instead.
   */
  toJSON?(): Readonly<Record<string, string | number>> {
    const { key, value, createRevision, modRevision, version, lease } = this;
    return {
      ...(isUtf8(key) ? { key: exactText(key) } : { keyBase64: toBase64(key) }),
      ...(isUtf8(value) ? { value: exactText(value) } : { valueBase64: toBase64(value) }),
      createRevision,
      modRevision,
      version,
      lease: String(lease),
    };
  }
}

/** Unlike `toText`, it keeps a byte order mark. */
function exactText(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
}

/** Which member responded, and at which revision of the store. */
export interface Header {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /** Store revision of the response; 0 in responses that carry none. */
  readonly revision: number;
  readonly raftTerm: number;
}

/** The header of a response, with zeros if the server sent none. @internal */
export function toHeader(message: HeaderMessage | undefined): Header {
  return withJsonForm({
    clusterId: message?.clusterId ?? 0n,
    memberId: message?.memberId ?? 0n,
    revision: message?.revision ?? 0,
    raftTerm: message?.raftTerm ?? 0,
  });
}
