import assert from "node:assert/strict";
import { test } from "node:test";
import {
  decodeTxnRequest,
  encodeTxnRequest,
  type CompareInit,
  type TxnRequestInit,
} from "@quorate/api";
import type { StateMachine } from "@quorate/state-machine";
import { openMachine, replay, TestMember } from "./support/machine.ts";

const bytes = (text: string): Uint8Array => Buffer.from(text, "latin1");
const equal = 0;
const greater = 1;
const less = 2;
const notEqual = 3;
const results = [equal, greater, less, notEqual] as const;

type Union = NonNullable<CompareInit["targetUnion"]>;

/** A pair at version 2, created at 2, modified at 3, with the value `m` and the lease 2^62. */
async function memberWithPair(): Promise<TestMember> {
  const member = await TestMember.start();
  const put = { key: bytes("k"), value: bytes("m"), lease: 2n ** 62n };
  member.apply({ kind: "lease-grant", message: { id: put.lease, ttl: 9 } });
  member.apply({ kind: "put", message: put });
  member.apply({ kind: "put", message: put });
  return member;
}

function holds(machine: StateMachine, compare: CompareInit): boolean {
  const request = decodeTxnRequest(encodeTxnRequest({ compare: [compare] }));
  return machine.readTxn(request).succeeded === true;
}

function expected(order: number, result: (typeof results)[number]): boolean {
  if (result === equal) return order === 0;
  if (result === notEqual) return order !== 0;
  return result === greater ? order > 0 : order < 0;
}

/** Given values with the order of what is found against them: found one is above, equal, below. */
const givenValues: ReadonlyArray<readonly [target: number, given: Union, order: number]> = [
  [0, { case: "version", value: 1 }, 1],
  [0, { case: "version", value: 2 }, 0],
  [0, { case: "version", value: 3 }, -1],
  [0, { case: "version", value: -1 }, 1],
  [1, { case: "createRevision", value: 1 }, 1],
  [1, { case: "createRevision", value: 2 }, 0],
  [1, { case: "createRevision", value: 3 }, -1],
  [2, { case: "modRevision", value: 2 }, 1],
  [2, { case: "modRevision", value: 3 }, 0],
  [2, { case: "modRevision", value: 4 }, -1],
  [3, { case: "value", value: bytes("l") }, 1],
  [3, { case: "value", value: bytes("") }, 1],
  [3, { case: "value", value: bytes("m") }, 0],
  [3, { case: "value", value: bytes("m\0") }, -1],
  [3, { case: "value", value: bytes("\xff") }, -1],
  [4, { case: "lease", value: 2n ** 62n - 1n }, 1],
  [4, { case: "lease", value: -(2n ** 63n) }, 1],
  [4, { case: "lease", value: 2n ** 62n }, 0],
  [4, { case: "lease", value: 2n ** 62n + 1n }, -1],
];

test("every target orders as numbers or bytes do, on a key and on a range alike", async () => {
  const { machine } = await memberWithPair();
  for (const [target, targetUnion, order] of givenValues) {
    for (const result of results) {
      for (const rangeEnd of ["", "l", "\0"]) {
        const compare = { key: bytes("k"), rangeEnd: bytes(rangeEnd), target, result, targetUnion };
        const name = `${target} ${targetUnion.case} ${targetUnion.value} ${result} "${rangeEnd}"`;
        assert.equal(holds(machine, compare), expected(order, result), name);
      }
    }
  }
});

test("where no key is, VALUE is false and the others compare as 0", async () => {
  const { machine } = await memberWithPair();
  for (const rangeEnd of ["", "z"]) {
    const at = { key: bytes("x"), rangeEnd: bytes(rangeEnd) };
    for (const result of results) {
      const targetUnion = { case: "value", value: bytes("") } as const;
      assert.equal(holds(machine, { ...at, target: 3, result, targetUnion }), false);
      for (const target of [0, 1, 2, 4]) {
        assert.equal(holds(machine, { ...at, target, result }), expected(0, result));
      }
    }
  }
});

/** A member with so many keys from k0000 on, each at version 1. */
async function memberWithKeys(count: number): Promise<TestMember> {
  const member = await TestMember.start();
  const puts = Array.from({ length: count }, (_, index) => {
    const key = bytes(`k${String(index).padStart(4, "0")}`);
    return { kind: "put", message: { key, value: bytes("v") } } as const;
  });
  member.apply(...puts);
  return member;
}

const all = { key: bytes("k"), rangeEnd: bytes("l") };
const compare = {
  ...all,
  target: 0,
  result: equal,
  targetUnion: { case: "version", value: 1 },
} as const;
const put = { request: { case: "requestPut", value: { key: bytes("written") } } } as const;
const range = { request: { case: "requestRange", value: all } } as const;

test("one key of a range that does not hold is enough, also behind many that do", async () => {
  const member = await memberWithKeys(600);
  assert.ok(holds(member.machine, compare));
  member.apply({ kind: "put", message: { key: bytes("k0599") } });
  assert.ok(!holds(member.machine, compare));
});

test("a transaction looks at a million keys at most, however often it names them", async () => {
  const member = await memberWithKeys(1_000);
  const repeated = <T>(count: number, item: T): T[] => Array.from({ length: count }, () => item);
  const count = { request: { case: "requestRange", value: { ...all, countOnly: true } } } as const;
  const cases: readonly (readonly [isRefused: boolean, TxnRequestInit])[] = [
    [false, { success: [put, ...repeated(500, range), ...repeated(1_001, count)] }],
    [true, { success: [put, ...repeated(1_001, range)] }],
    [true, { compare: repeated(1_001, compare), success: [put] }],
    [true, { compare: repeated(600, compare), success: [put, ...repeated(600, range)] }],
  ];
  for (const [isRefused, message] of cases) {
    const { currentRevision } = member.machine.store;
    const [outcome] = member.apply({ kind: "txn", message });
    const code = outcome?.kind === "refused" ? outcome.error.code : undefined;
    assert.equal(code, isRefused ? "too-many-operations" : undefined);
    assert.equal(member.machine.store.currentRevision, currentRevision + (isRefused ? 0 : 1));
  }
  const read = decodeTxnRequest(encodeTxnRequest({ success: repeated(1_001, range) }));
  assert.throws(() => member.machine.readTxn(read), { code: "too-many-operations" });
});

test("only the member whose caller waits reads what a transaction asks for (P8)", async () => {
  const member = await memberWithKeys(3);
  member.apply({ kind: "txn", message: { success: [put, range] } });
  member.apply({ kind: "delete-range", message: { ...all, prevKv: true } });
  const other = await openMachine();
  const outcomes = member.log.entries.flatMap((entry) => {
    return other.apply(entry, { find: () => undefined }).outcomes;
  });
  assert.equal(other.stateHash(), member.machine.stateHash());
  const [answered, unanswered] = [replay(await openMachine(), member.log), outcomes].map((each) => {
    const [txn, deletion] = each.slice(-2);
    assert.ok(txn?.kind === "txn" && deletion?.kind === "delete-range");
    const [, read] = txn.operations;
    assert.ok(read?.kind === "range");
    return [read.result.kvs.length, deletion.prevKvs.length, deletion.deleted];
  });
  assert.deepEqual(answered, [3, 3, 3]);
  assert.deepEqual(unanswered, [0, 0, 3]);
});

test("a transaction that reads more than an answer holds takes effect, and says that", async () => {
  const member = await TestMember.start();
  const key = bytes("large");
  member.apply({ kind: "put", message: { key, value: new Uint8Array(1024 * 1024) } });
  const read = { request: { case: "requestRange", value: { key } } } as const;
  for (const { reads, isCut } of [
    { reads: 500, isCut: false },
    { reads: 520, isCut: true },
  ]) {
    const message = { success: [put, ...Array.from({ length: reads }, () => read)] };
    const [outcome] = member.apply({ kind: "txn", message });
    assert.ok(outcome?.kind === "txn");
    assert.equal(outcome.isCut, isCut);
    assert.equal(member.machine.store.currentRevision, outcome.revision);
  }
});
