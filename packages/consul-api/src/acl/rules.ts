/** The rules of Consul's policies. */
import { type Block, parseHcl, type Value } from "./hcl.ts";

/** Of two rules for the same name, the later level in this list counts. */
export const levels = ["read", "list", "write", "deny"] as const;

/** What a rule grants. `write` includes `list`, which includes `read`. */
export type Level = (typeof levels)[number];

/** One rule. `acl` and `operator` have no names, and so a rule for the empty prefix. */
export interface Rule {
  readonly resource: string;
  readonly name: string;
  readonly isPrefix: boolean;
  readonly level: Level;
}

/** Resources whose rules take a name. Some are unknown to Quorate, but real policies have them. */
const named = ["agent", "key", "node", "service", "session", "event", "query", "identity"];
const unnamed = ["acl", "operator", "keyring", "mesh", "peering"];

/**
 * Parses a policy in HCL or JSON.
 *
 * @param onUnknown - Gets each word that means nothing. Consul ignores those, so that a misspelt
 *   `deny` rule denies nothing. By default they are errors.
 * @throws SyntaxError
 */
export function parseRules(
  source: string,
  onUnknown: (word: string) => void = refuse,
): readonly Rule[] {
  const entries = parseHcl(source);
  const last = new Map(entries.map(([word], at) => [word.toLowerCase(), at]));
  return entries.flatMap(([word, value], at): readonly Rule[] => {
    const lower = word.toLowerCase();
    if (unnamed.includes(lower)) {
      const level = value === "" ? undefined : toLevel(value, lower, word);
      // To Consul these words are attributes, so the last one in a policy replaces the others.
      return level === undefined || last.get(lower) !== at
        ? []
        : [{ resource: lower, name: "", isPrefix: true, level }];
    }
    const resource = lower.replace(/_prefix$/, "");
    if (!named.includes(resource)) {
      onUnknown(word);
      return [];
    }
    return toBlock(value, word).map(([name, body]) => {
      const where = `${word} ${JSON.stringify(name)}`;
      const fields = toBlock(body, where);
      for (const [field] of fields)
        if (!/^(policy|intentions|sentinel)$/i.test(field)) onUnknown(field);
      const [policy, ...more] = fields.filter(([field]) => field.toLowerCase() === "policy");
      if (policy === undefined || more.length > 0)
        throw new SyntaxError(`${where}: expected one policy, as in { policy = "read" }`);
      return {
        resource,
        name,
        isPrefix: resource !== lower,
        level: toLevel(policy[1], resource, where),
      };
    });
  });
}

/** Rules that give a level for everything. */
export function rulesForAll(level: Level): string {
  return [
    ...unnamed.map((resource) => `${resource} = "${level}"\n`),
    ...named
      .filter((each) => each !== "identity")
      .map((resource) => `${resource}_prefix "" {\n  policy = "${level}"\n}\n`),
  ].join("");
}

function toBlock(value: Value, where: string): Block {
  if (typeof value !== "string") return value;
  throw new SyntaxError(`${where}: expected a rule such as service "web" { policy = "read" }`);
}

function toLevel(value: Value, resource: string, where: string): Level {
  const allowed = levels.filter((each) => each !== "list" || resource === "key");
  const level = allowed.find((each) => typeof value === "string" && each === value.toLowerCase());
  if (level !== undefined) return level;
  throw new SyntaxError(`${where}: expected a policy of ${allowed.join(", ")}`);
}

function refuse(word: string): never {
  throw new SyntaxError(
    `"${word}" is not known: expected ${[...named, ...unnamed].join(", ")}, or a policy`,
  );
}
