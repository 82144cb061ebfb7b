/** A set of label names: either only the listed names, or all names except the listed ones. */
export interface LabelSet {
  readonly kind: "only" | "except";
  readonly names: ReadonlySet<string>;
}

/** Returns the set that contains only these label names. */
export function only(names: Iterable<string>): LabelSet {
  return { kind: "only", names: new Set(names) };
}

/** Returns the set that contains every label name except these. */
export function except(names: Iterable<string>): LabelSet {
  return { kind: "except", names: new Set(names) };
}

export function hasLabel({ kind, names }: LabelSet, label: string): boolean {
  return names.has(label) === (kind === "only");
}

export function intersection(one: LabelSet, other: LabelSet): LabelSet {
  if (one.kind === "only") return only([...one.names].filter((name) => hasLabel(other, name)));
  return other.kind === "only" ? intersection(other, one) : except([...one.names, ...other.names]);
}

export function union(one: LabelSet, other: LabelSet): LabelSet {
  return complement(intersection(complement(one), complement(other)));
}

export function difference(one: LabelSet, other: LabelSet): LabelSet {
  return intersection(one, complement(other));
}

export function isEmpty({ kind, names }: LabelSet): boolean {
  return kind === "only" && names.size === 0;
}

function complement({ kind, names }: LabelSet): LabelSet {
  return { kind: kind === "only" ? "except" : "only", names };
}
