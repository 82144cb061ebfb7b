/**
 * Reads a range of any size at one revision.
 *
 * The first page is a plain Range, whose header fixes the revision. The rest comes as a RangeStream
 * if the server supports it (3.7), otherwise as further Ranges. Each request continues after the
 * last key seen, so a broken stream loses nothing:
 *
 *   Range        from "a"                       -> a..m, revision 70, more
 *   RangeStream  from "m\0" at revision 70      -> n..t, then the connection breaks
 *   Range        from "t\0" at revision 70      -> u..z, no more
 */
import { services, wireErrors, type RangeRequestInit, type RangeResponse } from "@quorate/api";

import { keyAfter, type WireRange } from "./key-range.ts";
import { toError } from "./classify-error.ts";
import { isOtherCluster } from "../identity/known-store.ts";
import { KeyValue } from "./key-value.ts";
import { ServerError, TransportError } from "../errors.ts";
import { checkOptions, type OptionNames } from "../option-names.ts";
import { callOptionNames, type CallOptions } from "../options.ts";
import { statusCode } from "./status-code.ts";
import type { Transport } from "./transport.ts";

/** Options of paged reads. `deadlineMillis` applies to each page. */
export interface PageOptions extends CallOptions {
  /** Maximum number of pairs in a page. @default 1000 */
  readonly pageSize?: number;
  /** Reads at this revision; 0 means the newest when the first page is read. @default 0 */
  readonly revision?: number;
  /** Omits the values. @default false */
  readonly keysOnly?: boolean;
  /** Reads the local state of one member, which may be outdated. @default false */
  readonly serializable?: boolean;
  /** Lets a page be longer than `pageSize` if the server has cut it by its bytes. @internal */
  readonly keepsChunks?: boolean;
}

/** Some pairs of a range, in key order, at one revision. */
export interface RangePage {
  readonly revision: number;
  readonly kvs: readonly KeyValue[];
}

const pageOptionNames: OptionNames<PageOptions> = {
  ...callOptionNames,
  pageSize: true,
  revision: true,
  keysOnly: true,
  serializable: true,
  keepsChunks: true,
};

/** Clients whose server has no RangeStream, so that each client tries it only once. */
const withoutRangeStream = new WeakSet<Transport>();

/** Reads a range page by page. @internal */
export async function* readPages(
  transport: Transport,
  range: WireRange,
  namespaceLength: number,
  options: PageOptions,
): AsyncGenerator<RangePage, void, undefined> {
  checkOptions("read pages", options, pageOptionNames);
  const request: RangeRequestInit = {
    ...range,
    limit: options.pageSize ?? 1_000,
    revision: options.revision ?? 0,
    keysOnly: options.keysOnly ?? false,
    serializable: options.serializable ?? false,
  };
  const call = { ...options, requireLeader: options.serializable !== true };
  const first = await transport.unary(services.kv.range, request, call).catch((error: unknown) => {
    // A page of large values may not fit into the member's memory. The stream of the rest is cut by
    // bytes.
    if (!(error instanceof TransportError) || error.code !== "resource-exhausted") throw error;
    return transport.unary(services.kv.range, { ...request, limit: 1 }, call);
  });
  const revision =
    options.revision !== undefined && options.revision > 0
      ? options.revision
      : (first.header?.revision ?? 0);
  const pageOf: PageOf = (kvs) => {
    if (first.header !== undefined && isOtherCluster(first.header, transport.store.state)) {
      const { code: grpcCode, message: details } = wireErrors.compacted;
      const method = services.kv.range.path;
      throw toError({ grpcCode, details, method, safety: "read", endpoint: "" });
    }
    return { revision, kvs: kvs.map((kv) => new KeyValue(kv, namespaceLength)) };
  };
  yield pageOf(first.kvs);
  let lastKey = first.kvs.at(-1)?.key;
  let hasMore = first.more;
  while (hasMore && lastKey !== undefined) {
    const rest = { ...request, key: keyAfter(lastKey), revision };
    if (!withoutRangeStream.has(transport)) {
      const outcome = yield* streamRest(transport, rest, pageOf, options);
      if (outcome.isComplete) return;
      lastKey = outcome.lastKey ?? lastKey;
      continue;
    }
    const page = await transport.unary(services.kv.range, rest, call);
    yield pageOf(page.kvs);
    lastKey = page.kvs.at(-1)?.key ?? lastKey;
    hasMore = page.more;
  }
}

type PageOf = (kvs: RangeResponse["kvs"]) => RangePage;

interface StreamOutcome {
  readonly isComplete: boolean;
  readonly lastKey: Uint8Array | undefined;
}

async function* streamRest(
  transport: Transport,
  request: RangeRequestInit,
  pageOf: PageOf,
  { signal, keepsChunks = false }: PageOptions,
): AsyncGenerator<RangePage, StreamOutcome, undefined> {
  let lastKey: Uint8Array | undefined;
  const options = signal === undefined ? {} : { signal };
  const whole = { ...request, limit: 0 };
  try {
    for await (const chunk of transport.serverStream(services.kv.rangeStream, whole, options)) {
      const kvs = chunk.rangeResponse?.kvs ?? [];
      if (kvs.length === 0) continue;
      // The server cuts its chunks by bytes. Cut them again into pages of the requested size.
      const size = keepsChunks ? kvs.length : (request.limit ?? kvs.length);
      for (let begin = 0; begin < kvs.length; begin += size) {
        const part = kvs.slice(begin, begin + size);
        lastKey = part.at(-1)?.key ?? lastKey;
        yield pageOf(part);
      }
    }
    return { isComplete: true, lastKey };
  } catch (error) {
    if (error instanceof ServerError && error.code !== "stopped") throw error;
    if (!(error instanceof TransportError || error instanceof ServerError)) throw error;
    if (signal?.aborted === true) throw error;
    // RangeStream is unsupported, or the stream broke. Continue with plain Ranges, which are
    // retried.
    if (error.grpcCode === statusCode.unimplemented) withoutRangeStream.add(transport);
    const next = lastKey === undefined ? request : { ...request, key: keyAfter(lastKey) };
    const page = await transport.unary(services.kv.range, next, options);
    yield pageOf(page.kvs);
    return { isComplete: !page.more, lastKey: page.kvs.at(-1)?.key ?? lastKey };
  }
}
