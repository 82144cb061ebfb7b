import assert from "node:assert/strict";
import { isMap, isNode, isScalar, isSeq } from "yaml";
import { fuzz } from "../../../test/support/fuzz.ts";
import { fc } from "../../../test/support/property.ts";
import { parseNodes } from "../src/document/json-nodes.ts";
import { parseYaml } from "../src/document/parse-yaml.ts";

/** A node's content, and where each value in it begins. */
function outlineOf(node: unknown): unknown {
  const begin = isNode(node) ? node.range?.[0] : undefined;
  if (isSeq(node)) return [begin, node.items.map(outlineOf)];
  if (isMap(node))
    return [begin, node.items.map(({ key, value }) => [String(key), outlineOf(value)])];
  return [begin, isScalar(node) ? node.value : node];
}

fuzz(
  "parseNodes reads JSON to the same nodes and places as the YAML parser",
  { inputs: fc.tuple(fc.jsonValue({ maxDepth: 3 }), fc.nat(2)), runs: 300 },
  ([value, indent]) => {
    const text = JSON.stringify(value, undefined, indent);
    const expected = parseYaml(text).documents.map(({ contents }) => outlineOf(contents));
    assert.deepEqual(parseNodes(text).roots.map(outlineOf), expected);
  },
);
