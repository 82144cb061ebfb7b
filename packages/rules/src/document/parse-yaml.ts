import {
  Composer,
  isScalar,
  Lexer,
  LineCounter,
  Parser,
  visit,
  type CST,
  type Document,
} from "yaml";

import { checkDepth, documentLimits, SyntaxFailure } from "./limits.ts";

/** Where something begins in a text; both from 1. */
export interface Place {
  readonly line: number;
  readonly column: number;
}

/** A text that is not YAML. */
export interface SyntaxProblem extends Place {
  readonly message: string;
}

/** The documents of a text. They are of no use unless `problems` is empty. */
export interface ParsedYaml {
  readonly documents: readonly Document.Parsed[];
  /** The syntax errors; at most 100. */
  readonly problems: readonly SyntaxProblem[];
  readonly placeAt: (offset: number) => Place;
}

/**
 * Parses YAML or JSON in linear time, within limits of length, tokens and depth.
 *
 * @param options - `uniqueKeys`: whether a key that a map has twice is a problem; by default it is.
 */
export function parseYaml(
  text: string,
  { uniqueKeys = true }: { readonly uniqueKeys?: boolean } = {},
): ParsedYaml {
  const placeAt = placesIn(text);
  const documents: Document.Parsed[] = [];
  try {
    // The library's own check compares each key with all before it.
    for (const document of new Composer({ uniqueKeys: false }).compose(tokensOf(text))) {
      if (uniqueKeys && document.errors.length === 0) checkKeys(document);
      documents.push(document);
    }
  } catch (error) {
    if (!(error instanceof SyntaxFailure)) throw error;
    return {
      documents: [],
      problems: [{ ...placeAt(error.offset), message: error.message }],
      placeAt,
    };
  }
  const problems = documents
    .flatMap(({ errors }) => errors)
    .slice(0, documentLimits.problems)
    .map(({ pos, message }) => ({ ...placeAt(pos[0]), message: message.replace(/\.$/, "") }));
  return { documents, problems, placeAt };
}

/** Makes a function that turns offsets into places. Lines are counted at its first call. */
export function placesIn(text: string): (offset: number) => Place {
  const lines = new LineCounter();
  return (offset) => {
    if (lines.lineStarts.length === 0) {
      lines.addNewLine(0);
      for (const { index } of text.matchAll(/\n/g)) lines.addNewLine(index + 1);
    }
    const { line, col } = lines.linePos(Math.max(offset, 0));
    return { line, column: col };
  };
}

function* tokensOf(text: string): Generator<CST.Token> {
  const { characters, yamlTokens, problems } = documentLimits;
  if (text.length > characters)
    throw new SyntaxFailure(0, `it is longer than ${characters} characters`);
  const parser = new Parser();
  let count = 0;
  let errors = 0;
  for (const lexeme of new Lexer().lex(text)) {
    for (const token of parser.next(lexeme)) {
      yield token;
      if (token.type === "error") errors += 1;
    }
    if (errors >= problems) break;
    // The stack also holds the document and the current scalar.
    checkDepth(parser.stack.length - 2, parser.offset);
    count += 1;
    if (count > yamlTokens)
      throw new SyntaxFailure(parser.offset, `it has more than ${yamlTokens} tokens`);
  }
  yield* parser.end();
}

function checkKeys(document: Document.Parsed): void {
  visit(document, {
    Map(_, { items }) {
      const seen = new Set<unknown>();
      for (const { key } of items) {
        if (!isScalar(key)) continue;
        if (seen.has(key.value))
          throw new SyntaxFailure(key.range?.[0] ?? 0, "Map keys must be unique");
        seen.add(key.value);
      }
    },
  });
}
