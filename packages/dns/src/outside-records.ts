/**
 * Completes a result whose last alias leaves the zone. Stub resolvers do not follow it themselves.
 */
import { decode, encode, RECURSION_DESIRED, TRUNCATED_RESPONSE } from "dns-packet";
import { types } from "./query.ts";
import { toHost, toRecordSet, type WireRecord } from "./records.ts";
import type { Recursors } from "./recursors.ts";
import type { Result } from "./response.ts";

const aliasesMax = 8;

/** Adds the further aliases and the addresses that a recursor knows; nothing if none responds. */
export async function addOutsideRecords(
  result: Result,
  { name: first, type: code }: { readonly name: string; readonly type: number },
  recursors: Pick<Recursors, "ask">,
): Promise<Result> {
  const type = code === types.AAAA ? "AAAA" : "A";
  const query = encode({ flags: RECURSION_DESIRED, questions: [{ name: first, type }] });
  let response = await recursors.ask(query, query.length, "udp");
  if (response !== undefined && response.readUInt16BE(2) & TRUNCATED_RESPONSE)
    response = (await recursors.ask(query, query.length, "tcp")) ?? response;
  const { answers = [] } = response === undefined ? {} : decode(response);
  const hostsOf = (name: string, wanted: string): readonly { readonly record: WireRecord }[] =>
    answers.flatMap((each) => {
      if (each.type !== "A" && each.type !== "AAAA" && each.type !== "CNAME") return [];
      if (each.name.toLowerCase() !== name.toLowerCase()) return [];
      const host = toHost(each.data, each.ttl ?? 0);
      return host?.type === wanted && each.type === wanted ? [host] : [];
    });
  const aliases = [...(result.aliases ?? [])];
  let name = first;
  for (let count = 0; count < aliasesMax; count++) {
    const alias = hostsOf(name, "CNAME")[0]?.record;
    if (alias?.target === undefined) break;
    aliases.push(alias);
    name = alias.target.name;
  }
  const records = hostsOf(name, type).map(({ record }) => record);
  return { ...result, aliases, answers: toRecordSet(records) };
}
