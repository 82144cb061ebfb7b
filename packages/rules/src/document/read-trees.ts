import { isAlias, isMap, isScalar, isSeq, type Scalar, type YAMLMap } from "yaml";

import { otherBlanks } from "./decode-text.ts";
import { readJsonTree } from "./json-tree.ts";
import { checkValues, SyntaxFailure } from "./limits.ts";
import { parseYaml, placesIn, type Place, type SyntaxProblem } from "./parse-yaml.ts";
import { TreeOffsets, type Tree } from "./tree.ts";

/** One document of a text. */
export interface TreeDocument {
  readonly tree: Tree;
  /**
   * Finds the place of a path such as `mappingRules[2].name`, or of the nearest thing around it.
   */
  readonly placeOf: (path: string) => Place;
}

/**
 * Reads all documents of a text that are not empty. O(length), also for aliases of aliases.
 *
 * @param problems - Gets what is wrong with the syntax.
 */
export function readTrees(text: string, problems: SyntaxProblem[]): TreeDocument[] {
  const offsets = new TreeOffsets();
  const placeAt = placesIn(text);
  try {
    const json = readJsonTree(text, offsets);
    return (json === undefined ? readYamlTrees(text, offsets, problems) : [json])
      .filter((tree) => tree !== null)
      .map((tree) => ({ tree, placeOf: (path) => placeAt(offsets.find(tree, path)) }));
  } catch (error) {
    if (!(error instanceof SyntaxFailure)) throw error;
    problems.push({ ...placeAt(error.offset), message: error.message });
    return [];
  }
}

function readYamlTrees(text: string, offsets: TreeOffsets, problems: SyntaxProblem[]): Tree[] {
  const parsed = parseYaml(text);
  problems.push(...parsed.problems);
  if (problems.length > 0) return [];
  const reader = new YamlReader(10 * text.length + 200_000, offsets);
  return parsed.documents.map(({ contents }) => reader.readDocument(contents));
}

/** What an alias stands for, and what it counts for each time. */
interface Anchored {
  readonly tree: Tree;
  readonly values: number;
  readonly size: number;
}

class YamlReader {
  readonly #offsets: TreeOffsets;
  readonly #anchors = new Map<string, Anchored>();
  /** Aliases of aliases can make a few lines stand for billions of values. */
  readonly #maxSize: number;
  /** Values and their characters, of all documents. */
  #size = 0;
  /** The number of values in the current document. */
  #values = 0;

  constructor(maxSize: number, offsets: TreeOffsets) {
    this.#maxSize = maxSize;
    this.#offsets = offsets;
  }

  readDocument(contents: unknown): Tree {
    this.#anchors.clear();
    this.#values = 0;
    return this.#read(contents, 0);
  }

  #read(node: unknown, offset: number): Tree {
    if (isAlias(node)) {
      const target = this.#anchors.get(node.source);
      if (target === undefined) {
        throw new SyntaxFailure(offset, `there is no "&${node.source}" before "*${node.source}"`);
      }
      this.#count(target.values, target.size, offset);
      return target.tree;
    }
    if (!isScalar(node) && !isSeq(node) && !isMap(node)) return null;
    const values = this.#values;
    const size = this.#size;
    const tree = isScalar(node)
      ? textOf(node)
      : isMap(node)
        ? this.#readMap(node, offset)
        : this.#readList(node.items, offset);
    this.#count(1, typeof tree === "string" ? tree.length + 1 : 1, offset);
    // Only now, so that nothing can contain itself.
    if (node.anchor !== undefined) {
      this.#anchors.set(node.anchor, {
        tree,
        values: this.#values - values,
        size: this.#size - size,
      });
    }
    return tree;
  }

  #readList(nodes: readonly unknown[], offset: number): Tree {
    const offsets = nodes.map((item) => offsetOf(item) ?? offset);
    const items = nodes.map((item, index) => this.#read(item, offsets[index] ?? offset));
    this.#offsets.addList(items, offsets);
    return items;
  }

  #readMap(node: YAMLMap, offset: number): Tree {
    const entries = new Map<string, Tree>();
    const merged = new Map<string, Tree>();
    const offsets = new Map<string, number>();
    for (const { key, value } of node.items) {
      const name = isScalar(key) ? (key.source ?? String(key.value)) : String(key);
      const at = offsetOf(key) ?? offset;
      const tree = this.#read(value, at);
      offsets.set(name, at);
      if (name !== "<<") entries.set(name, tree);
      else for (const [more, inner] of mergedEntries(tree)) merged.set(more, inner);
    }
    const all = merged.size === 0 ? entries : new Map([...merged, ...entries]);
    this.#offsets.addMap(all, offsets);
    return all;
  }

  #count(values: number, size: number, offset: number): void {
    this.#values += values;
    this.#size += size;
    if (this.#size > this.#maxSize)
      throw new SyntaxFailure(offset, "its aliases stand for too much");
    checkValues(this.#values, offset);
  }
}

function textOf({ value, source, type }: Scalar): string | null {
  if (value === null) return null;
  if (typeof value !== "string") return source ?? String(value);
  // Two names that look the same must be the same; quotes keep what is meant.
  return type === "PLAIN" ? value.replace(otherBlanks, " ").trim() : value;
}

function offsetOf(node: unknown): number | undefined {
  return isScalar(node) || isMap(node) || isSeq(node) || isAlias(node)
    ? (node.range?.[0] ?? undefined)
    : undefined;
}

/** The entries that `<<: *base` or `<<: [*a, *b]` takes over; of equal ones, the first counts. */
function mergedEntries(tree: Tree): (readonly [string, Tree])[] {
  if (tree instanceof Map) return [...tree];
  return Array.isArray(tree) ? tree.toReversed().flatMap(mergedEntries) : [];
}
