import { type Node, Pair, Scalar, YAMLMap, YAMLSeq } from "yaml";
import { JsonTokens } from "./json-tokens.ts";
import { checkDepth, checkValues, documentLimits, SyntaxFailure } from "./limits.ts";
import { type ParsedYaml, parseYaml, placesIn } from "./parse-yaml.ts";

/** The content of each document of a text. A node knows where it begins, and no more of its text. */
export interface ParsedNodes extends Omit<ParsedYaml, "documents"> {
  readonly roots: readonly (Node | null)[];
}

/**
 * Parses YAML or JSON in which a map may have a key twice. JSON, such as a dashboard, takes a
 * fraction of the YAML parser's time.
 */
export function parseNodes(text: string): ParsedNodes {
  const tokens = text.length > documentLimits.characters ? undefined : JsonTokens.of(text);
  try {
    if (tokens) return { roots: [nodesOf(tokens)], problems: [], placeAt: placesIn(text) };
  } catch (error) {
    // The YAML parser has wider limits, and says where they are passed.
    if (!(error instanceof SyntaxFailure)) throw error;
  }
  const { documents, problems, placeAt } = parseYaml(text, { uniqueKeys: false });
  return { roots: documents.map(({ contents }) => contents), problems, placeAt };
}

function nodesOf(tokens: JsonTokens): Node {
  let values = 0;
  const read = (depth: number): Node => {
    const first = tokens.peek();
    const begin = tokens.at;
    checkValues(++values, begin);
    let node: Node;
    if (first === "{" || first === "[") {
      checkDepth(depth, begin);
      tokens.at += 1;
      node = first === "{" ? readMap(depth) : readList(depth);
      tokens.at += 1;
    } else node = new Scalar(first === '"' ? tokens.readString() : JSON.parse(tokens.readWord()));
    node.range = [begin, tokens.at, tokens.at];
    return node;
  };
  const readMap = (depth: number): Node => {
    const map = new YAMLMap();
    while (tokens.peek() !== "}")
      map.items.push(new Pair(new Scalar(tokens.readString()), read(depth + 1)));
    return map;
  };
  const readList = (depth: number): Node => {
    const list = new YAMLSeq();
    while (tokens.peek() !== "]") list.items.push(read(depth + 1));
    return list;
  };
  return read(1);
}
