import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { checkLinearizability, registerModel, type RegisterInput } from "../index.ts";
import { timeline, type RegisterOperation } from "./timeline.ts";

const histories: readonly {
  readonly name: string;
  readonly verdict: "ok" | "illegal";
  readonly picture: string;
}[] = [
  { name: "nothing at all", verdict: "ok", picture: "" },
  {
    name: "one after the other",
    verdict: "ok",
    picture: `
a  |-|           x=1
b      |-|       x:1
a          |-|   x=2
b              |-| x:2`,
  },
  {
    name: "a read that overlaps a write sees the old value or the new one",
    verdict: "ok",
    picture: `
a  |--------|    x=1
b   |-|          x:
c       |-|      x:1`,
  },
  {
    name: "a stale read",
    verdict: "illegal",
    picture: `
a  |-|           x=1
a      |-|       x=2
b          |-|   x:1`,
  },
  {
    name: "a read of the past by another client while a write goes on",
    verdict: "illegal",
    picture: `
a  |----------|  x=1
b   |-|          x:1
c       |-|      x:`,
  },
  {
    name: "a lost update: two sets from one value",
    verdict: "illegal",
    picture: `
a  |-|           x=1
a      |-----|   x?1=2+
b       |----|   x?1=3+
c             |-| x:3`,
  },
  {
    name: "a lost write",
    verdict: "illegal",
    picture: `
a  |-|           x=1
b       |-|      x:`,
  },
  {
    name: "a read of what nobody wrote",
    verdict: "illegal",
    picture: `
a  |-|           x=1
b      |-|       x:9`,
  },
  {
    name: "a read of what was refused: it is not in the history",
    verdict: "illegal",
    picture: `
a  |-|           x=1
b      |-|       x?7=2-
c          |-|   x:2`,
  },
  {
    name: "a set that should have failed",
    verdict: "illegal",
    picture: `
a  |-|           x=1
b      |-|       x?2=3+`,
  },
  {
    name: "a set that should not have failed",
    verdict: "illegal",
    picture: `
a  |-|           x=1
b      |-|       x?1=3-`,
  },
  {
    name: "a cycle: two readers see two writes in opposite orders",
    verdict: "illegal",
    picture: `
a  |-------------|   x=1
b  |-------------|   x=2
c   |-|              x:1
c       |-|          x:2
d   |-|              x:2
d       |-|          x:1`,
  },
  {
    name: "two readers see two writes in the same order",
    verdict: "ok",
    picture: `
a  |-------------|   x=1
b  |-------------|   x=2
c   |-|              x:1
c       |-|          x:2
d   |-|              x:1
d       |-|          x:2`,
  },
  {
    name: "a cycle over two keys is none: keys are independent",
    verdict: "ok",
    picture: `
a  |-----------|  x=1
a  |-----------|  y=1
b    |-|          x:1
b        |-|      y:
c    |-|          y:
c        |-|      x:1`,
  },
  {
    name: "an unanswered write that is seen",
    verdict: "ok",
    picture: `
a  |->           x=1
b        |-|     x:1`,
  },
  {
    name: "an unanswered write that is never seen",
    verdict: "ok",
    picture: `
a  |->           x=1
b        |-|     x:
b            |-| x:`,
  },
  {
    name: "an unanswered write that takes effect late",
    verdict: "ok",
    picture: `
a  |->           x=1
b        |-|     x:
b            |-| x:1`,
  },
  {
    name: "an unanswered write before its call",
    verdict: "illegal",
    picture: `
b  |-|           x:1
a        |->     x=1`,
  },
  {
    name: "an unanswered write that is applied twice",
    verdict: "illegal",
    picture: `
a  |->           x=1
b    |-|         x:1
b        |-|     x=2
c            |-| x:2
c                |-| x:1`,
  },
  {
    name: "an unanswered write whose effect comes and goes",
    verdict: "illegal",
    picture: `
a  |->           x=1
b    |-|         x:1
c        |-|     x:`,
  },
  {
    name: "an unanswered set explains what no other write does",
    verdict: "ok",
    picture: `
a  |-|             x=1
b      |->         x?1=2
c          |-|     x:1
c              |-| x:2`,
  },
  {
    name: "two unanswered writes, one overwritten by the other unseen",
    verdict: "ok",
    picture: `
a  |->             x=1
b  |->             x=2
c      |-|         x:2
c          |-|     x=3
c              |-| x:3`,
  },
  {
    name: "what touches in time is concurrent",
    verdict: "ok",
    picture: `
a  |-|           x=1
b    |-|         x:`,
  },
];

describe("checkLinearizability judges registers", () => {
  for (const { name, verdict, picture } of histories) {
    test(`${verdict}: ${name}`, () => {
      assert.equal(checkLinearizability(registerModel, timeline(picture)).verdict, verdict);
    });
  }
});

/**
 * Histories that Jepsen recorded of a register in an early etcd with stale reads. Porcupine,
 * another checker, is tested with them too, and the verdicts are the same.
 *
 * Each word is an event of one client, here of client 4. `4r` calls a read, `4w1` a write of 1, and
 * `4c12` a compare-and-set from 1 to 2. `4=1` returns 1 from a read, `4=-` returns that there is no
 * value, `4+` returns success, and `4!` that the compared value was different. A call without a
 * return timed out.
 */
const runs = [
  {
    number: 0,
    verdict: "illegal",
    events: `
0r 3r 2w4 1w2 4w3 3=- 0=- 4+ 1+ 2+ 3w3 0r 0=3 3+ 4r 4=3 1r 1=3 2c30 2+ 0w2 3r 0+ 3=0 4r 4=2 1c03
2c00 1! 2! 0c21 3r 3=2 0+ 4r 4=1 1r 1=1 2r 2=1 3w0 0c13 3+ 4w2 0! 4+ 1r 1=2 2c11 2! 3c00 0r 0=2
4w1 3! 1c21 2w2 2+ 0c14 3w3 0! 3+ 2w2 9w3 0r 0=3 2+ 3c34 3! 6c11 0w1 0+ 2c00 2! 3c22 3! 14w4 0c43
0! 2w0 11r 11=2 2+ 3w2 3+ 0w1 11c21 2c03 3r 3=2 19r 19=2 3r 3=2 19c13 19+ 5w0 16c43 7c12 5+ 7! 16!
3c42 3! 19c01 19+ 5c40 7c14 16r 16=1 3c13 3! 5+ 7+ 19c20 19! 16r 16=0 3r 3=0 5r 7c42 5=0 7! 19c23
19! 16c41 3w4 5w4 7c02 19r 19=0 19w3 19+ 21c20 21! 8w4 10w2 10+ 12c44 19w4 21r 21=4 19+ 10c01 10!
21c33 21! 19r 19=4 13c22 17c44 10r 10=1`,
  },
  {
    number: 7,
    verdict: "ok",
    events: `
0r 2r 1r 2=- 0=- 1=- 3w1 4c33 3+ 4! 2c20 0w0 1r 1=1 0+ 3c30 2! 3! 4c02 4+ 1c34 0c22 1! 2r 3w4 2=2
0+ 3+ 4r 4=4 1c01 1! 2c32 0c33 2! 3r 0! 3=4 4w4 4+ 1c20 1! 2c31 0c12 3c20 4w0 0! 2! 4+ 1w2 0c22 0!
2w4 4r 4=0 2+ 8c20 0w3 0+ 4r 4=3 2r 2=3 6w3 0r 0=3 4c22 4! 2c31 13w3 2+ 0r 0=1 4w4 11c14 4+ 2c24
2! 0r 0=4 18w1 4r 4=4 2r 2=4 0w1 16c42 4c34 2r 2=4 23w1 2w2 5w2 2+ 23+ 5+ 21w1 9r 21+ 9=1 23r 2c12
5r 23=1 5=1 2+ 21w4 9r 9=2 21+ 23r 5r 23=4 5=4 2r 2=4 9w3 9+ 21c24 23w0 5r 5=3 2c42 9c44 5w0 26w2
28c24 28! 7w4 7+ 14w2 10c13 28c01 7c34 10! 28! 7! 31r 31=3 10r 10=4 28c00 28! 7r 7=4`,
  },
] as const;

interface Call {
  readonly client: string;
  readonly input: RegisterInput;
  readonly callTime: number;
}

function parse(events: string): readonly RegisterOperation[] {
  const open = new Map<string, Call>();
  const ended: RegisterOperation[] = [];
  for (const [time, word] of events.trim().split(/\s+/).entries()) {
    const [, client = "", sign = "", first = "", second = ""] =
      /^(\d+)([rwc=+!])(.?)(.?)$/.exec(word) ?? assert.fail(word);
    const call = open.get(client);
    if ("rwc".includes(sign)) {
      assert.ok(call === undefined, `${word} calls while it waits`);
      open.set(client, { client, input: inputOf(sign, first, second), callTime: time });
      continue;
    }
    assert.ok(call !== undefined, `${word} answers no call`);
    open.delete(client);
    ended.push({ ...call, output: outputOf(call.input, sign, first), returnTime: time });
  }
  const lost = { output: undefined, returnTime: undefined };
  return [...ended, ...[...open.values()].map((call) => ({ ...call, ...lost }))];
}

function inputOf(sign: string, first: string, second: string): RegisterInput {
  if (sign === "r") return { key: "x", kind: "read" };
  if (sign === "w") return { key: "x", kind: "write", value: first };
  return { key: "x", kind: "compare-and-set", expected: first, value: second };
}

function outputOf({ kind }: RegisterInput, sign: string, value: string) {
  if (kind === "read") return { kind: "value", value: value === "-" ? undefined : value } as const;
  if (kind === "write") return { kind: "done" } as const;
  return { kind: "compared", isSet: sign === "+" } as const;
}

for (const { number, verdict, events } of runs) {
  test(`${verdict}: run ${number} of Jepsen`, () => {
    const history = parse(events);
    assert.ok(history.length > 70, `${history.length} operations`);
    assert.equal(checkLinearizability(registerModel, history).verdict, verdict);
  });
}
