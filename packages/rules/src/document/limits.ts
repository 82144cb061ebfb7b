/** Limits of documents. A namespace with 10,000 rules stays well below all of them. */
export const documentLimits = {
  /** The longest text, with all its documents. */
  characters: 16_777_216,
  /** Levels of maps and lists. */
  depth: 64,
  /** Scalars, maps and lists of one document of rules, with what its aliases stand for. */
  values: 250_000,
  /** Words, punctuation marks and line breaks of a text in YAML. */
  yamlTokens: 2_000_000,
  /** Items of a list that is written as one text with commas. */
  listedTexts: 10_000,
  /** Reading stops after so many problems. */
  problems: 100,
} as const;

/** A text that is not YAML, or is past a limit. */
export class SyntaxFailure extends Error {
  override readonly name = "SyntaxFailure";
  readonly offset: number;

  constructor(offset: number, message: string) {
    super(message);
    this.offset = offset;
  }
}

/** @throws {@link SyntaxFailure} */
export function checkDepth(depth: number, offset: number): void {
  if (depth <= documentLimits.depth) return;
  throw new SyntaxFailure(offset, `it is nested more than ${documentLimits.depth} levels deep`);
}

/** @throws {@link SyntaxFailure} */
export function checkValues(count: number, offset: number): void {
  if (count <= documentLimits.values) return;
  const remedy = "divide the rules among several namespaces";
  throw new SyntaxFailure(offset, `it has more than ${documentLimits.values} values; ${remedy}`);
}
