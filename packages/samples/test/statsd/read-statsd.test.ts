import assert from "node:assert/strict";
import { describe, test } from "node:test";
import * as fc from "fast-check";
import { fuzz } from "../../../../test/support/fuzz.ts";
import { encodeLabels } from "../../src/labels.ts";
import { LabelEncoder } from "../../src/statsd/label-encoder.ts";
import { hashMember, parseNumber } from "../../src/statsd/values.ts";
import { validLabels } from "../valid-labels.ts";
import { read, receivedMillis } from "../read.ts";
import { batchOf, entriesOf } from "./entries.ts";

function check(cases: readonly (readonly [lines: string, ...entries: string[]])[]): void {
  for (const [lines, ...entries] of cases) {
    const batch = batchOf(lines);
    assert.deepEqual([entriesOf(batch), batch.skipped], [entries, []], lines);
  }
}

const hashOf = (member: string): number => hashMember(Buffer.from(member), 0, member.length);

describe("readStatsd", () => {
  test("reads each type, with rates, times and several values", () => {
    check([
      ["page.views:1|c", "page_views delta 1"],
      ["page-views:3|c|@0.1", "page_views delta 30"],
      ["2xx:1e3|c", "_2xx delta 1000"],
      ["größe:12.5|g|@0.1", "gr__e gauge 12.5"],
      ["a:NaN|g\na:inf|g", "a gauge NaN Infinity"],
      ["a:320|ms", "a timer 320"],
      ["a:1:-2.5:3|h", "a timer 1 -2.5 3"],
      ["a:7|d|@0.4", "a timer ×2.5 7"],
      ["a:7|ms|@0.0001", "a timer ×10000 7"],
      ["a:7|s\na:::1|s", `a set ${hashOf("7")} ${hashOf("::1")}`],
      ["a:1|c|@0.5:2|ms:3|c", "a delta 2 3", "a timer 2"],
      ["a:1|c|T1767225601|c:ci-1|e:it-false,cn-x||card:low|", "a delta 1@1767225601000"],
      ["\r\n  a:1|c \r\n\n\ta:2|c\0", "a delta 1 2"],
    ]);
  });

  test("reads the tags of each dialect", () => {
    for (const line of [
      "a.b:1|c|#y.z:é,x:1",
      "a.b,y.z=é,x=1:1|c",
      "a.b#y.z=é,x=1:1|c",
      "a.b;y.z=é;x=1:1|c",
      "a.b[y.z=é,x=1]:1|c",
      "a[y.z=é,x=1].b:1|c",
      "[y.z=é,x=1]a.b:1|c",
      "a.b,x=1:1|c|#y.z:é",
    ])
      check([[line, 'a_b{x="1",y_z="é"} delta 1']]);
    check([
      ["a:1|c|#cached,url:http://x,,:y,z:", 'a{cached="true",url="http://x"} delta 1'],
      ["a:1|c|#b:2,b:1,2xx:3,__name__:c", 'a{b="2;1",key_2xx="3"} delta 1'],
      [`a:1|c|#b:${"é".repeat(900)}`, `a{b="${"é".repeat(900)}"} delta 1`],
      ["a:1|c:2|g|#b:c", 'a{b="c"} delta 1', 'a{b="c"} gauge 2'],
      ["Users#show:1|c\nqueue[0].size:1|c", "Users_show delta 1", "queue_0__size delta 1"],
    ]);
  });

  test("groups a series' samples in one entry, however its tags are written, until its notes change", () => {
    check([
      ["a.b:1|g|#x:1,y:2\nc:5|c\na_b,y=2,x=1:3|g", 'a_b{x="1",y="2"} gauge 1 3', "c delta 5"],
      ["a:1|ms\na:2|ms|@0.5\na:3|h|@0.5", "a timer 1", "a timer ×2 2 3"],
      ["a:0|g\na:-5|g\na:+2|g", "a gauge 0 -5 -3"],
      ["a:+1|g\na:-3|g\na:10|g\na:+2|g", "a gauge change 1 -3", "a gauge 10 12"],
      ["a:10|g|T1\na:+2|g", "a gauge 10@1000", "a gauge change 2"],
    ]);
  });

  test("the labels of a line do not depend on the lines before it", async () => {
    const tag = fc.tuple(
      fc.constantFrom("a", "a=b", "a.b", "a_b", "region", "regiom"),
      fc.constantFrom("", ":", ":1", ":12", ":true", ":a:1", `:${"long ".repeat(20)}.`),
    );
    // Each line replaces one tag of the previous line, and may have fewer tags.
    const change = fc.tuple(fc.nat(3), tag, fc.integer({ min: 2, max: 6 }), fc.boolean());
    const labelsOf = (lines: readonly string[]): readonly string[] => [
      ...new Set(
        entriesOf(batchOf(lines.join("\n"))).map((entry) => entry.split(" delta")[0] ?? ""),
      ),
    ];
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 30, size: "max" }), (changes) => {
        const tags = ["w:1", "x:1", "y:1", "z:1"];
        const lines = changes.map(([place, parts, count, isTelegraf]) => {
          tags[place] = parts.join("");
          const list = tags.slice(0, count).join();
          return isTelegraf ? `m,${list.replaceAll(":", "=")}:1|c` : `m${count % 2}:1|c|#${list}`;
        });
        assert.deepEqual(labelsOf(lines), [...new Set(lines.flatMap((line) => labelsOf([line])))]);
      }),
    );
  });

  test("series with equal hashes stay apart", () => {
    const names = new Map<number, string>();
    for (let at = 0; ; at++) {
      const name = `a${(at * 7_919).toString(36)}_${at}`;
      const encoder = new LabelEncoder(Buffer.from(name), "plain");
      encoder.addName({ begin: 0, end: name.length }, undefined);
      const { hash } = encoder.encode();
      const twin = names.get(hash);
      names.set(hash, name);
      if (twin === undefined) continue;
      const lines = `${twin}:1|c\n${name}:2|c\n${twin}:3|c\n${name}:4|c`;
      return check([[lines, `${twin} delta 1 3`, `${name} delta 2 4`]]);
    }
  });

  test("skips invalid lines, and says why", () => {
    const cases = [
      ["hello", "invalid-line", 'is not StatsD, expected "name:1|c"'],
      [":1|c", "invalid-line", 'is not StatsD, expected "name:1|c"'],
      [",a=b:1|c", "invalid-line", 'is not StatsD, expected "name:1|c"'],
      ["a:1", "invalid-line", 'is not StatsD, expected "name:1|c"'],
      ["a:1|x", "invalid-line", 'has the type "x", expected c, g, ms, h, d or s'],
      ["a:one|c", "invalid-line", 'has the value "one", expected a number'],
      ["a:|g", "invalid-line", 'has the value "", expected a number'],
      ["a:|s", "invalid-line", 'has the value "", expected a member'],
      ["a:1e999|ms", "invalid-line", 'has the value "1e999", expected a number'],
      [
        "a:-1|c",
        "invalid-line",
        'has the value "-1", expected 0 or more, since a counter only rises',
      ],
      ["a:1|c|@0", "invalid-line", 'has the rate "0", expected a number above 0, up to 1'],
      [
        "a:1|c|0.1",
        "invalid-line",
        'has the field "0.1", expected @rate, #tags, Ttime or name:value',
      ],
      ["a:1|c|Tnow", "invalid-line", 'has the time "now", expected Unix seconds'],
      ["a:1|c|#b:\xff", "invalid-labels", "is not UTF-8"],
      ["_e{1,1}:a|b", "event", "is not a metric"],
      ["_sc|a|0", "event", "is not a metric"],
    ] as const;
    for (const [line, reason, problem] of cases) {
      const batch = batchOf(Buffer.from(`b:1|c\n${line}\nb:2|c\n${line}`, "latin1"));
      assert.deepEqual(entriesOf(batch), ["b delta 1 2"]);
      const example = `Line "${line.replace("\xff", "\ufffd")}" ${problem}`;
      assert.deepEqual(batch.skipped, [{ reason, count: 2, example }]);
    }
  });

  test("one oversized line does not use up the limits of the other lines", () => {
    const batch = batchOf(`${"a".repeat(30_000)}${":1|h:1|h|@.5".repeat(2_000)}\nb:1|g`);
    assert.ok(batch.bytes.length < 5e6);
    assert.equal(entriesOf(batch).at(-1), "b gauge 1");
    assert.match(batch.skipped[0]?.example ?? "", /expands to too many series or samples/);
  });

  test("readInput repeats sampled timers, and skips values that a sink cannot represent", () => {
    const { series, counts } = read("statsd", "a:7|d|@0.5\nb:+1|g\nc:x|s\nd:1|ms|@1e-9");
    assert.deepEqual(series, [`a timer 7@${receivedMillis} 7@${receivedMillis}`]);
    assert.equal(counts.samples, 2);
    assert.deepEqual(
      counts.skipped.map(({ reason, count }) => `${reason} ${count}`),
      ["gauge-change 1", "set 1", "invalid-line 1"],
    );
  });
});

test("hashMember never changes, and tells similar members apart", () => {
  assert.equal(hashOf("user-1"), 5910528146524935);
  const hashes = new Set(Array.from({ length: 300_000 }, (_, at) => hashOf(`user-${at}`)));
  assert.equal(hashes.size, 300_000);
});

fuzz(
  "parseNumber gives the nearest number",
  { inputs: fc.stringMatching(/^\d{1,10}(\.\d{0,10})?$/), runs: 2_000 },
  (text) => assert.equal(parseNumber(Buffer.from(text), 0, text.length), Number(text)),
);

const word = fc.string({
  unit: fc.constantFrom(..."aZ_2.-é".split("")),
  minLength: 1,
  maxLength: 3,
});
fuzz(
  "plain tags become the labels that attributes of OTLP become",
  {
    inputs: fc.array(fc.record({ name: word, value: word }), { maxLength: 40, size: "max" }),
    runs: 200,
  },
  (tags) => {
    const bytes = Buffer.from(tags.map(({ name, value }) => `${name}:${value}`).join());
    const encoder = new LabelEncoder(bytes, "plain");
    encoder.addTags({ begin: 0, end: bytes.length, separator: 0x2c, equals: 0x3a });
    const labels = Array.from(validLabels(tags), ([name, value]) => ({ name, value }));
    const expected = encodeLabels(labels.toSorted((a, b) => (a.name < b.name ? -1 : 1)));
    assert.equal(Buffer.from(encoder.encode().bytes).toString("latin1"), expected);
  },
);
