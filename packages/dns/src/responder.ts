import type { Logger } from "@quorate/platform";
import type { CatalogReader } from "./catalog-index.ts";
import { readQuery, types, type Query } from "./query.ts";
import { ResponseWriter, type Rcode, type Result, type Transport } from "./response.ts";
import { Zone, type ZoneOptions } from "./zone.ts";

/** Options of a `DnsServer`. */
export interface DnsOptions extends ZoneOptions {
  /** Called for each response, as for a counter. It must not throw. */
  readonly onResponse?: ((rcode: Rcode) => void) | undefined;
  readonly logger?: Logger | undefined;
}

/** From a query to its response, or to undefined if it gets none. It never throws. */
export type Responder = (packet: Buffer, transport: Transport) => Buffer | undefined;

const classes = { internet: 1, any: 255 } as const;

/** All of DNS but the sockets. @throws RangeError for options that DNS cannot express. */
export function createResponder(catalog: CatalogReader, options: DnsOptions): Responder {
  const zone = new Zone(catalog, options);
  const writer = new ResponseWriter();
  return (packet, transport) => {
    const query = readQuery(packet);
    if (query === undefined) return undefined;
    let result: Result;
    try {
      result = resolve(zone, query);
    } catch (error) {
      options.logger?.error("cannot resolve a DNS query", { error: String(error) });
      result = { rcode: "SERVFAIL" };
    }
    options.onResponse?.(result.rcode);
    return writer.write(query, result, transport);
  };
}

function resolve(zone: Zone, { opcode, question, edns }: Query): Result {
  if (opcode !== 0) return { rcode: "NOTIMP" };
  if (edns !== undefined && edns.version !== 0) return { rcode: "BADVERS" };
  if (question === undefined || question.type === types.OPT) return { rcode: "FORMERR" };
  if (question.class !== classes.internet && question.class !== classes.any)
    return { rcode: "REFUSED" };
  if (question.type === types.AXFR || question.type === types.IXFR) return { rcode: "REFUSED" };
  return zone.resolve(question.labels, question.type);
}
