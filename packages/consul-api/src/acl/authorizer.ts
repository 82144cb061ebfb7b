/**
 * What a set of rules permits, as in Consul's `acl/policy_authorizer.go`: the rule for the exact
 * name counts, else that of the longest prefix, else the default.
 */
import { unescape } from "@quorate/registry";
import type { Action, Caller } from "./caller.ts";
import { type Level, levels, type Rule } from "./rules.ts";
import { clip, covers, merge, type Span, spanBelow, spanOf } from "./spans.ts";
import type { Layout } from "./store-user.ts";

/** What holds where no rule does. It never covers `acl`. */
export type DefaultPolicy = "allow" | "deny";

interface Table {
  readonly exact: Map<string, Level>;
  readonly prefixes: Map<string, Level>;
  /** The lengths of the prefixes, longest first. */
  readonly lengths: number[];
}

/** The merged rules of a token. */
export class Authorizer {
  readonly #tables = new Map<string, Table>();
  readonly #fallback: Level;

  constructor(rules: readonly Rule[], defaultPolicy: DefaultPolicy) {
    this.#fallback = defaultPolicy === "allow" ? "write" : "deny";
    for (const { resource, name, isPrefix, level } of rules) {
      const table: Table = this.#tables.get(resource) ?? {
        exact: new Map(),
        prefixes: new Map(),
        lengths: [],
      };
      this.#tables.set(resource, table);
      const byName = isPrefix ? table.prefixes : table.exact;
      if (levels.indexOf(level) >= levels.indexOf(byName.get(name) ?? "read"))
        byName.set(name, level);
      if (isPrefix && !table.lengths.includes(name.length)) table.lengths.push(name.length);
    }
    for (const { lengths } of this.#tables.values()) lengths.sort((a, b) => b - a);
  }

  /** O(different lengths of prefixes). */
  can(action: Action, resource: string, name: string = ""): boolean {
    const table = this.#tables.get(resource);
    let level = table?.exact.get(name);
    for (const length of table?.lengths ?? [])
      if (length <= name.length) level ??= table?.prefixes.get(name.slice(0, length));
    return grants(level ?? (resource === "acl" ? "deny" : this.#fallback), action);
  }

  /** Whether there is a name that it may read. */
  readsAny(resource: string): boolean {
    const { exact = [], prefixes = [] } = this.#tables.get(resource) ?? {};
    return (
      this.can("read", resource) || [...exact, ...prefixes].some(([, level]) => level !== "deny")
    );
  }

  /** The keys for which it has the access, each behind `base`. O(n log n) in the rules for keys. */
  keySpans(action: Action, base: string): readonly Span[] {
    const { exact = [], prefixes = [] } = this.#tables.get("key") ?? {};
    // Two spans are disjoint, or one holds the other. In this order, the outer one comes first.
    const nested = [
      { ...spanBelow(base), level: this.#fallback },
      ...Array.from(prefixes, ([name, level]) => ({ ...spanBelow(base + name), level })),
      ...Array.from(exact, ([name, level]) => ({ ...spanOf(base + name), level })),
    ].sort((a, b) => Buffer.compare(a.begin, b.begin));
    const spans: Span[] = [];
    const open: typeof nested = [];
    let begin: Uint8Array = Buffer.from(base);
    const advance = (end: Uint8Array, level: Level = "deny"): void => {
      if (grants(level, action) && Buffer.compare(begin, end) < 0) spans.push({ begin, end });
      begin = end;
    };
    for (const span of nested) {
      for (
        let top = open.at(-1);
        top && Buffer.compare(top.end, span.begin) <= 0;
        top = open.at(-1)
      )
        advance(top.end, open.pop()?.level);
      advance(span.begin, open.at(-1)?.level);
      open.push(span);
    }
    for (const { end, level } of open.reverse()) advance(end, level);
    return merge(spans);
  }
}

/**
 * The checks of a caller with these rules.
 * @param hasListPolicy - Whether listing keys needs `list`.
 */
export function checksOfRules(
  authorizer: Authorizer,
  { catalog, root }: Layout,
  hasListPolicy: boolean,
): Pick<Caller, "can" | "canTree" | "readableSpans" | "may"> {
  const kv = `${root}kv/`;
  const spans = { read: authorizer.keySpans("read", kv), write: authorizer.keySpans("write", kv) };
  return {
    can: (action, resource, name) =>
      (action === "list" && !hasListPolicy) || authorizer.can(action, resource, name),
    canTree: (action, prefix) => covers(spans[action], spanBelow(kv + prefix)),
    readableSpans: (prefix) => clip(spans.read, spanBelow(kv + prefix)),
    may: (access, key, end) => {
      if (!key.startsWith(catalog.root))
        return covers(
          spans[access],
          end === undefined ? spanOf(key) : { begin: Buffer.from(key), end },
        );
      if (end !== undefined) return false;
      if (key === catalog.root) return access === "read" && authorizer.readsAny("service");
      const [kind, name] = key.slice(catalog.root.length).split("/");
      if (kind !== "services" && kind !== "nodes") return false;
      return authorizer.can(access, kind === "nodes" ? "node" : "service", unescape(name));
    },
  };
}

function grants(level: Level, action: Action): boolean {
  return level !== "deny" && levels.indexOf(level) >= levels.indexOf(action);
}
