import type { Logger } from "@quorate/platform";
import { CatalogError } from "@quorate/registry";
import type { CatalogReader } from "./catalog-index.ts";
import { addOutsideRecords } from "./outside-records.ts";
import { readQuery, types, type Query, type Question } from "./query.ts";
import type { Recursor, Recursors } from "./recursors.ts";
import { rcodeOf, ResponseWriter, type Rcode, type Result, type Transport } from "./response.ts";
import { Zone, type ZoneOptions } from "./zone.ts";

/** Options of a `DnsServer`. */
export interface DnsOptions extends ZoneOptions {
  /**
   * Servers that get the queries for other zones, in this order. @default none; those are refused
   */
  readonly recursors?: readonly Recursor[] | undefined;
  /** Queries that may wait for recursors; further ones get SERVFAIL. @default 512 */
  readonly maxForwardedQueries?: number | undefined;
  /** One more TCP connection closes the idlest. @default 1,024 */
  readonly maxConnections?: number | undefined;
  /** With it, A and AAAA get a random sample of at most this size, never with TC. @default all */
  readonly maxAddresses?: number | undefined;
  /** Called for each response, as for a counter. It must not throw. */
  readonly onResponse?: ((rcode: Rcode) => void) | undefined;
  /**
   * Called for a response that may leave its client without an address: `denied` for lack of a
   * permission, `truncated`, or an `alias` to an outside name without recursors. It must not throw.
   */
  readonly onShortfall?: ((kind: "denied" | "truncated" | "alias") => void) | undefined;
  readonly logger?: Logger | undefined;
}

/**
 * From a query to its response, or to undefined if it gets none now. It never throws.
 *
 * @param defer - Is called at once if the response has to wait for a recursor or for a part of the
 *   catalog. Without it, nothing is waited for.
 */
export type Responder = (
  packet: Buffer,
  transport: Transport,
  defer?: (response: Promise<Buffer>) => void,
) => Buffer | undefined;

/** The flag TC, in the third byte of a message. */
const truncatedBit = 0x02;
const classes = { internet: 1, any: 255 } as const;

/** All of DNS but the sockets. @throws RangeError for options that DNS cannot express. */
export function createResponder(
  catalog: CatalogReader,
  options: DnsOptions,
  recursors?: Pick<Recursors, "ask">,
): Responder {
  const { maxAddresses } = options;
  if (maxAddresses !== undefined && !(maxAddresses >= 1))
    throw new RangeError(`Cannot use maxAddresses ${maxAddresses}: expected at least 1`);
  const zone = new Zone(catalog, options);
  const writer = new ResponseWriter({ maxAddresses, isRecursive: recursors !== undefined });
  const write = (query: Query, result: Result, transport: Transport): Buffer => {
    options.onResponse?.(result.rcode);
    const response = writer.write(query, result, transport);
    if (result.isDenied === true) options.onShortfall?.("denied");
    else if ((response[2] ?? 0) & truncatedBit) options.onShortfall?.("truncated");
    else if (result.isOutside === true && result.aliases?.length && !recursors)
      options.onShortfall?.("alias");
    return response;
  };
  const recurse = async (
    query: Query & { readonly question: Question },
    { result, transport }: { readonly result: Result; readonly transport: Transport },
    others: Pick<Recursors, "ask">,
  ): Promise<Buffer> => {
    const { packet, question } = query;
    const name = result.aliases?.at(-1)?.target?.name;
    if (name !== undefined) {
      const whole = addOutsideRecords(result, { name, type: question.type }, others);
      return write(query, await whole.catch(() => result), transport);
    }
    const response = await others.ask(packet, question.end, transport);
    if (response === undefined) return write(query, { rcode: "SERVFAIL" }, transport);
    options.onResponse?.(rcodeOf(response));
    return response;
  };
  const failed = (error: unknown, { question }: Query): Result => {
    // Most addresses are not the catalog's, so an outage of the store must not end the host's
    // reverse look-ups.
    if (error instanceof CatalogError && question?.labels.at(-1) === "arpa" && recursors)
      return { rcode: "REFUSED", isOutside: true };
    if (!(error instanceof CatalogError))
      options.logger?.error("cannot resolve a DNS query", { error: String(error) });
    return { rcode: "SERVFAIL" };
  };
  const finish = (query: Query, result: Result, transport: Transport): Buffer | Promise<Buffer> => {
    const { question } = query;
    return result.isOutside === true && recursors && question
      ? recurse({ ...query, question }, { result, transport }, recursors)
      : write(query, result, transport);
  };
  return (packet, transport, defer) => {
    const query = readQuery(packet);
    if (query === undefined) return undefined;
    let result: Result | Promise<Result>;
    try {
      result = resolve(zone, query);
    } catch (error) {
      result = failed(error, query);
    }
    if (!defer) {
      if (result instanceof Promise) result.catch(() => undefined);
      return write(query, result instanceof Promise ? { rcode: "SERVFAIL" } : result, transport);
    }
    const response =
      result instanceof Promise
        ? result
            .catch((error: unknown) => failed(error, query))
            .then((each) => finish(query, each, transport))
        : finish(query, result, transport);
    if (!(response instanceof Promise)) return response;
    defer(response);
    return undefined;
  };
}

function resolve(zone: Zone, { opcode, question, edns }: Query): Result | Promise<Result> {
  if (opcode !== 0) return { rcode: "NOTIMP" };
  if (edns !== undefined && edns.version !== 0) return { rcode: "BADVERS" };
  if (question === undefined || question.type === types.OPT) return { rcode: "FORMERR" };
  if (question.class !== classes.internet && question.class !== classes.any)
    return { rcode: "REFUSED" };
  if (question.type === types.AXFR || question.type === types.IXFR) return { rcode: "REFUSED" };
  return zone.resolve(question.labels, question.type);
}
