import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { fuzz } from "../../../test/support/fuzz.ts";
import { Authorizer } from "../src/acl/authorizer.ts";
import { levels, parseRules } from "../src/acl/rules.ts";
import { covers, spanOf } from "../src/acl/spans.ts";

test("rules are the same in all spellings of HCL and JSON", () => {
  const expected = [
    { resource: "key", name: 'a"/é', isPrefix: true, level: "list" },
    { resource: "operator", name: "", isPrefix: true, level: "read" },
  ];
  for (const source of [
    'key_prefix "a\\"/é" { policy = "list" } operator = "read"',
    '# a\nkey_prefix = { "a\\"/\\u00e9" = { policy = "LIST", }, } // b\r\n/* c */ operator = "read"',
    'key_prefix "a\\"/é" {\n policy = "list"\n sentinel { code = <<EOF\n"}\nEOF\n}\n}\noperator = "read"',
    '{"key_prefix": {"a\\"/é": {"policy": "list"}}, "operator": "read"}',
    '{"key_prefix": [{"a\\"/é": [{"policy": "list"}]}], "operator": "read", "acl": ""}',
  ])
    assert.deepEqual(parseRules(source), expected, source);
});

test("of a rule without a name that a policy repeats, the last counts", () => {
  assert.deepEqual(parseRules('acl = "write" mesh = "read" ACL = "read" mesh = ""'), [
    { resource: "acl", name: "", isPrefix: true, level: "read" },
  ]);
});

test("rules that would not be obeyed are refused", () => {
  for (const [source, message] of [
    ['servce "a" { policy = "deny" }', /"servce" is not known/],
    ['service "a" { policy = "list" }', /service "a": expected a policy of read, write, deny/],
    ['key "a" { policy = "deny" policy = "read" }', /expected one policy/],
    ['key { policy = "deny" }', /expected a rule such as/],
    ['\nkey "a" { policy = "deny"', /line 2: expected a name or "}"/],
    ["a ".repeat(100_000), /at most 16 levels/],
    [`a = ${"[".repeat(100_000)}`, /at most 16 levels/],
  ] as const)
    assert.throws(() => parseRules(source), { name: "SyntaxError", message });
});

test("an exact rule counts before the longest prefix, and deny before write before read", () => {
  const rules = parseRules(`
    service_prefix "" { policy = "read" }
    service_prefix "w" { policy = "write" }     service_prefix "w" { policy = "read" }
    service_prefix "web" { policy = "deny" }    service_prefix "web" { policy = "write" }
    service "web" { policy = "read" }`);
  const authorizer = new Authorizer(rules, "allow");
  const accessTo = (name: string) =>
    (["write", "read"] as const).find((action) => authorizer.can(action, "service", name));
  assert.deepEqual(["db", "we", "web", "web-1"].map(accessTo), [
    "read",
    "write",
    "read",
    undefined,
  ]);
  assert.equal(authorizer.can("write", "node", "n"), true);
  assert.equal(authorizer.can("read", "acl"), false, "the default policy does not cover ACLs");
});

const name = fc.string({ unit: fc.constantFrom("a", "b", "/", "\0", "é", "😀"), maxLength: 3 });
const rule = fc.record({
  resource: fc.constant("key"),
  name,
  isPrefix: fc.boolean(),
  level: fc.constantFrom(...levels),
});
fuzz(
  "the spans that the store enforces hold the keys that the rules permit",
  {
    inputs: fc.tuple(fc.array(rule), fc.constantFrom("allow", "deny"), fc.array(name)),
    runs: 1_000,
  },
  ([rules, defaultPolicy, keys]) => {
    const authorizer = new Authorizer(rules, defaultPolicy);
    for (const action of ["read", "write"] as const) {
      const spans = authorizer.keySpans(action, "kv/");
      for (const key of [...keys, ...rules.map((each) => each.name)])
        assert.equal(covers(spans, spanOf(`kv/${key}`)), authorizer.can(action, "key", key), key);
      assert.equal(covers(spans, spanOf("kv0")), false);
    }
  },
);

const words =
  'key key_prefix acl policy "read" "a" " \\ = : , { } [ ] # /* */ <<A A \n __proto__ ?'.split(" ");
fuzz(
  "rules are read or refused",
  {
    inputs: fc.array(fc.constantFrom(...words), { maxLength: 12 }).map((some) => some.join(" ")),
    runs: 5_000,
  },
  (source) => {
    try {
      parseRules(source);
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error;
    }
  },
);
