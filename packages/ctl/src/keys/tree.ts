import { counted } from "@quorate/operations";
import type { Context } from "../program/context.ts";
import { readable } from "../program/readable.ts";
import { idOf } from "./export-file.ts";
import { bytesOf } from "./key-range.ts";

/** A key, or a folder, whose name ends with a slash. */
interface Entry {
  readonly name: string;
  /** Number of keys at or below this entry. */
  keys: number;
  children?: Entry[];
}

/** Deeper levels are counted but not shown, so that no key can exhaust the stack. */
const maxDepth = 100;

/** Shows keys as folders. */
export async function tree(
  { output, client }: Context,
  flags: { readonly depth: number | undefined; readonly rev: number | undefined },
  [prefix = ""]: readonly string[],
): Promise<void> {
  const bytes = bytesOf(prefix);
  const pages = (await client()).pages(
    { prefix: bytes },
    { keysOnly: true, revision: flags.rev ?? 0 },
  );
  const root: Entry = { name: prefix.slice(0, prefix.lastIndexOf("/") + 1), keys: 0 };
  const depth = Math.min(flags.depth ?? maxDepth, maxDepth);
  const skipped = bytes.lastIndexOf(0x2f) + 1;
  await output.withProgress(
    () => `${counted(root.keys, "key")} read`,
    async () => {
      for await (const { kvs } of pages)
        for (const { key } of kvs) add(root, key.subarray(skipped), depth);
    },
  );
  await output.print(
    root,
    () => `${root.name || "."} (${counted(root.keys, "key")})\n${linesBelow(root, "").join("")}`,
  );
}

/** Adds a key to the tree. Keys arrive sorted, so only a folder's last child can match. */
function add(root: Entry, key: Uint8Array, depth: number): void {
  let entry = root;
  root.keys += 1;
  // A slash at the beginning of a key belongs to the first name.
  for (const part of idOf(key)
    .match(/\/?[^/]+\/?|\//g)
    ?.slice(0, depth) ?? []) {
    const name = readable(Buffer.from(part, "latin1"));
    const children = (entry.children ??= []);
    const last = children.at(-1);
    entry = last?.name === name ? last : { name, keys: 0 };
    if (entry !== last) children.push(entry);
    entry.keys += 1;
  }
}

function linesBelow({ children = [] }: Entry, indent: string): string[] {
  return children.flatMap((child, index) => {
    const isLast = index === children.length - 1;
    const name = child.name.replaceAll("\n", "\\n");
    const line = `${indent}${isLast ? "└──" : "├──"} ${name}${name.endsWith("/") ? ` (${child.keys})` : ""}\n`;
    return [line, ...linesBelow(child, indent + (isLast ? "    " : "│   "))];
  });
}
