/**
 * Supposes the types that senders declare, for a check that has no metadata. Supposing none would
 * let every series pass through, and so hide the harm. A rule's own `type` overrides them.
 */
import { namesOf, type Readers } from "@quorate/rule-tools";
import { typeOfName } from "@quorate/rules";
import { kindOfName } from "@quorate/samples";
import { alternativesOf, type SupposedInput } from "./supposed-inputs.ts";

export type SupposedType = "counter" | "gauge";

/** The type that a metric's name or its readers suggest. */
export function likelyTypeOf(name: string, readers: Readers): SupposedType {
  return kindOfName(name) ?? (isRated(name, readers) ? "counter" : "gauge");
}

export function oppositeOf(type: SupposedType): SupposedType {
  return type === "counter" ? "gauge" : "counter";
}

/** The less likely type of each metric that may have either. */
export function otherTypesOf(
  inputs: readonly SupposedInput[],
  readers: Readers,
): ReadonlyMap<string, SupposedType> {
  const types = new Map<string, SupposedType>();
  for (const own of Map.groupBy(inputs, ({ rule }) => rule).values()) {
    const [placed] = own;
    if (placed === undefined || placed.rule.options?.inputType !== undefined) continue;
    const named = new Set(
      alternativesOf(placed).flatMap((matchers) => namesOf({ matchers }) ?? []),
    );
    for (const name of new Set(own.map(({ series }) => series.name)))
      if (isInDoubt(name, named, readers)) types.set(name, oppositeOf(likelyTypeOf(name, readers)));
  }
  return types;
}

/**
 * A rule that names a metric can state its type, so nothing is guessed for it. A pattern cannot, and
 * would be refused for nearly every reader, so there a type holds if name and readers agree on it.
 */
function isInDoubt(name: string, named: ReadonlySet<string>, readers: Readers): boolean {
  const isFamily = (family: string): boolean =>
    ["_bucket", "_sum", "_count"].filter((suffix) => named.has(family + suffix)).length > 1;
  if (typeOfName(name, isFamily) !== undefined) return false;
  const hasSuffix = kindOfName(name) !== undefined;
  const isNativeHistogram =
    !hasSuffix &&
    isRated(name, readers) &&
    readers.of(name).every(({ expression }) => /\bhistogram_\w+\s*\(/.test(expression.text));
  return !isNativeHistogram && (named.has(name) || hasSuffix !== isRated(name, readers));
}

function isRated(name: string, readers: Readers): boolean {
  return readers
    .of(name)
    .some(({ use }) => /^(?:i?rate|increase|resets)$/.test(use.reading.function ?? ""));
}
