/** Frames between members: each is decoded as it was encoded, and refused when it is damaged. */
import { FrameKind } from "@quorate/member";
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock, SimScheduler } from "../../../test/support/sim/index.ts";
import { encodeMessage, toLogIndex, toMemberId, toTerm } from "@quorate/raft";
import {
  highOfId,
  lowOfId,
  MemberChangeError,
  type RequestedMemberChange,
} from "@quorate/state-machine";
import { fc } from "../../../test/support/property.ts";
import { damage, fuzzBytes, fuzzDamage, type Damage } from "../../../test/support/fuzz.ts";
import {
  decodeForward,
  decodeForwardRefusal,
  encodeForward,
  encodeForwardRefusal,
} from "../src/proposals/forward.ts";
import { decodeIds, decodeSeconds, encodeIds, encodeSeconds } from "../src/leases/lease-frames.ts";
import {
  decodeMemberRequest,
  decodeMemberResponse,
  encodeMemberRequest,
  encodeMemberResponse,
} from "../src/membership/member-request.ts";
import { LeaderRequestKind, LeaderRequests } from "../src/leader-requests.ts";
import {
  decodeAcknowledgedState,
  encodeAcknowledgedState,
} from "../src/consensus/stale-data-check.ts";
import {
  decodeClusterDescription,
  decodeClusterRequest,
} from "../../server/src/peer/cluster-request.ts";
import { encodeFrame, FrameError, FrameReader } from "../../server/src/peer/frame.ts";
import {
  decodeHello,
  decodeRefusal,
  encodeHello,
  encodeRefusal,
  peerProtocolVersion,
} from "../../server/src/peer/handshake.ts";
import { transportTo } from "./support/peer-transport.ts";

const runs = { seed: 1, numRuns: 200 };
const damages = fc.array(fuzzDamage, { maxLength: 3 });
const uint64 = fc.bigInt(0n, 2n ** 64n - 1n);

function damaged(bytes: Uint8Array, all: readonly Damage[]): Uint8Array {
  return all.reduce<Uint8Array>((result, each) => damage(result, each), bytes);
}

test("FrameReader returns only frames that were sent, however the stream is cut and damaged", async () => {
  const frame = fc.tuple(fc.constantFrom(...Object.values(FrameKind)), fuzzBytes(60));
  const cuts = fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1, maxLength: 30 });
  await fc.assert(
    fc.property(fc.array(frame, { maxLength: 8 }), damages, cuts, (frames, all, sizes) => {
      const sent = Buffer.concat(
        frames.flatMap(([kind, payload]) => encodeFrame(kind, [payload.subarray(0, 9), payload])),
      );
      const bytes = damaged(sent, all);
      const nameOf = (kind: number, payload: Uint8Array): string =>
        `${kind} ${Buffer.from(payload).toString("hex")}`;
      const heard: string[] = [];
      const reader = new FrameReader((kind, payload) => heard.push(nameOf(kind, payload)), 4_096);
      try {
        for (let at = 0, turn = 0; at < bytes.length; turn += 1) {
          const end = at + (sizes[turn % sizes.length] ?? 1);
          reader.push(bytes.subarray(at, end));
          at = end;
        }
      } catch (error) {
        assert.ok(error instanceof FrameError, String(error));
      }
      const wanted = frames.map(([kind, payload]) =>
        nameOf(kind, Buffer.concat([payload.subarray(0, 9), payload])),
      );
      if (Buffer.compare(bytes, sent) === 0) assert.deepEqual(heard, wanted);
      assert.ok(
        heard.every((each) => wanted.includes(each)),
        "a damaged frame was handed on",
      );
    }),
    runs,
  );
});

test("FrameReader refuses an impossible length, also when 0xff bytes follow", () => {
  for (const hex of ["00000000", "ffffffff", "04000000ffffffffffffffff"]) {
    const bytes = Buffer.alloc(12);
    bytes.write(hex, "hex");
    assert.throws(() => new FrameReader(() => assert.fail(hex)).push(bytes), FrameError, hex);
  }
});

test("the encoding of frames belongs to the current protocol version", () => {
  const hex = (...parts: readonly Uint8Array[]): string => Buffer.concat(parts).toString("hex");
  const session = 0x01020304;
  const forward = { term: 3, session, forwardId: 5, batch: Uint8Array.of(0xbb) };
  const commit = encodeMessage({
    ...{ kind: "commit", from: toMemberId(1n), to: toMemberId(2n), term: toTerm(3) },
    ...{ commit: toLogIndex(4), commitTerm: toTerm(3) },
  });
  const ids = encodeIds([{ idHigh: -1, idLow: 2 }]);
  // If this changes, the protocol has changed: raise the version.
  assert.deepEqual(
    {
      version: peerProtocolVersion,
      forward: hex(...encodeForward(forward)),
      refusal: hex(encodeForwardRefusal({ session, forwardId: 5, isCertain: true })),
      commit: hex(...commit),
      leases: hex(ids),
    },
    {
      version: 4,
      forward: "0000000000000840" + "04030201" + "0000000000001440" + "bb",
      refusal: "04030201" + "0000000000001440" + "01",
      commit: `0b${[1, 2, 3, 4, 3].map((each) => `0${each}00000000000000`).join("")}`,
      leases: "02000000ffffffff",
    },
  );
});

/** JSON like that of first frames, with anything in each field. */
const firstFrames = fc
  .record({
    protocol: fc.oneof(fc.constant(peerProtocolVersion), fc.jsonValue()),
    clusterId: fc.oneof(fc.constant("ff"), fc.jsonValue()),
    from: fc.oneof(fc.constant("1"), fc.jsonValue()),
    to: fc.oneof(fc.constant("2"), fc.jsonValue()),
    purpose: fc.oneof(fc.constant("messages"), fc.jsonValue()),
    peerUrls: fc.oneof(fc.array(fc.string()), fc.jsonValue()),
    members: fc.jsonValue(),
    removedIds: fc.array(fc.jsonValue()),
    isFresh: fc.boolean(),
    appliedIndex: fc.jsonValue(),
    reason: fc.jsonValue(),
    message: fc.jsonValue(),
  })
  .map((fields) => Buffer.from(JSON.stringify(fields)));

test("first frames are decoded as encoded; anything else is read or refused", async () => {
  const refusal = { reason: "removed", message: "Member 1 was removed" } as const;
  assert.deepEqual(decodeRefusal(encodeRefusal(refusal)), refusal);
  assert.equal(decodeRefusal(Buffer.from("?")).reason, "malformed");
  const ids = { protocol: peerProtocolVersion, clusterId: "1", from: "1", to: "1" };
  for (const row of [[], null, 1, {}, { ...ids, clusterId: "g" }, { ...ids, from: "0" }]) {
    const text = JSON.stringify(row);
    assert.equal(decodeHello(Buffer.from(text)), undefined, text);
  }
  const id = fc.bigInt(1n, 2n ** 64n - 1n);
  const inputs = fc.oneof(firstFrames, fuzzBytes(80));
  await fc.assert(
    fc.property(inputs, id, fc.array(fc.string()), (bytes, clusterId, peerUrls) => {
      const from = toMemberId(clusterId);
      const hello = {
        ...{ protocol: peerProtocolVersion, clusterId, from, to: from, peerUrls },
        release: peerUrls.length % 2 === 0 ? undefined : "0.7.0",
        purpose: "messages" as const,
      };
      assert.deepEqual(decodeHello(encodeHello(hello)), hello);
      const read = decodeHello(bytes);
      if (read !== undefined) assert.deepEqual(decodeHello(encodeHello(read)), read);
      assert.equal(typeof decodeRefusal(bytes).message, "string");
      decodeClusterRequest(bytes);
      const description = decodeClusterDescription(bytes);
      assert.ok(description === undefined || description.members.every((each) => each.id >= 0n));
    }),
    runs,
  );
});

const count = fc.oneof(fc.nat(), fc.constantFrom(0, 1, 2 ** 32 - 1, 2 ** 32, 2 ** 53 - 1));

test("forwarded batches and refusals are decoded as encoded, or refused", async () => {
  await fc.assert(
    fc.property(fuzzBytes(80), count, count, damages, (batch, term, forwardId, all) => {
      const session = forwardId >>> 0;
      const payload = Buffer.concat(
        encodeForward({ term, session, forwardId, batch: Buffer.from(batch) }),
      );
      const forward = decodeForward(payload) ?? assert.fail();
      assert.deepEqual(
        { ...forward, batch: Buffer.from(forward.batch) },
        { term, session, forwardId, batch: Buffer.from(batch) },
      );
      const refusal = { session, forwardId, isCertain: forwardId > 1 };
      assert.deepEqual(decodeForwardRefusal(encodeForwardRefusal(refusal)), refusal);
      for (const bytes of [batch, damaged(payload, all)]) {
        const read = decodeForward(bytes);
        assert.ok(read === undefined || read.batch.length === bytes.length - 20);
        decodeForwardRefusal(bytes);
      }
    }),
    runs,
  );
});

test("lease frames are decoded as encoded, or empty", async () => {
  const seconds = fc.option(fc.integer({ min: -1, max: 9_000_000_000 }), { nil: undefined });
  const id = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n });
  await fc.assert(
    fc.property(fc.array(id), fc.array(seconds), fuzzBytes(80), (ids, all, bytes) => {
      const halves = ids.map((each) => ({ idHigh: highOfId(each), idLow: lowOfId(each) }));
      assert.deepEqual(decodeIds(encodeIds(halves)), halves);
      assert.deepEqual(decodeSeconds(encodeSeconds(all)), all);
      assert.ok(decodeIds(bytes).length <= bytes.length / 8);
      assert.ok(decodeSeconds(bytes).length <= bytes.length / 8);
    }),
    runs,
  );
});

test("a request to the leader gets one response, whatever other frames arrive", async () => {
  const frames = fc.array(fc.tuple(fuzzBytes(20), damages));
  await fc.assert(
    fc.property(frames, fc.nat(), async (all, firstId) => {
      const sent: Uint8Array[] = [];
      const requests = new LeaderRequests(
        {
          transport: transportTo((_to, _kind, payload) => sent.push(payload)),
          clock: new SimClock(new SimScheduler()),
          random: { nextInt: () => firstId },
        },
        () => Promise.resolve(undefined),
      );
      const leader = toMemberId(2n);
      let answers = 0;
      const asked = requests.ask(leader, LeaderRequestKind.leaseRenew, Uint8Array.of(1), 1_000);
      void asked.then(() => (answers += 1));
      const question = sent[0] ?? assert.fail();
      const isAnswer = (frame: Uint8Array): boolean =>
        frame.length >= 5 && Buffer.compare(frame.subarray(0, 4), question.subarray(0, 4)) === 0;
      let isAnswered = false;
      for (const [random, how] of all) {
        for (const frame of [random, damaged(question, how)]) {
          isAnswered ||= isAnswer(frame);
          requests.handleResponse(frame);
        }
        requests.handleRequest(leader, random);
      }
      await new Promise((resolve) => setImmediate(resolve));
      assert.equal(answers, isAnswered ? 1 : 0);
      const questions = all.filter(([random]) => random.length >= 5).length;
      assert.equal(sent.length, 1 + questions, "each request has one response");
      requests.close();
      await asked;
    }),
    runs,
  );
});

const address = fc
  .tuple(uint64, fc.array(fc.string(), { maxLength: 3 }))
  .map(([id, peerUrls]) => ({ id, peerUrls }));
const changes: fc.Arbitrary<RequestedMemberChange> = fc.oneof(
  fc
    .tuple(address, fc.boolean())
    .map(([member, isLearner]) => ({ kind: "add" as const, member, isLearner })),
  address.map((member) => ({ kind: "update" as const, member })),
  uint64.map((id) => ({ kind: "remove" as const, id })),
  uint64.map((id) => ({ kind: "promote" as const, id })),
);

test("member requests and responses are decoded as encoded, or refused", async () => {
  const error = new MemberChangeError("member-not-found", "Cannot remove 7: it is no member");
  const answer = encodeMemberResponse({ kind: "refused", error });
  await fc.assert(
    fc.property(fc.nat(), changes, damages, fuzzBytes(60), (term, change, all, random) => {
      const question = { term, requestId: { member: 7n, sequence: 3 }, change };
      const whole = encodeMemberRequest(question);
      assert.deepEqual(decodeMemberRequest(whole), question);
      decodeMemberRequest(damaged(whole, all));
      decodeMemberRequest(random);
      for (const bytes of [answer, damaged(answer, all), random]) {
        const verdict = decodeMemberResponse(bytes);
        if (verdict?.kind === "refused") assert.ok(verdict.error instanceof MemberChangeError);
      }
    }),
    runs,
  );
});

test("acknowledged state is decoded as encoded, or refused", async () => {
  assert.equal(decodeAcknowledgedState(Buffer.alloc(63)), undefined);
  assert.equal(decodeAcknowledgedState(Buffer.alloc(64, 0xff)), undefined);
  await fc.assert(
    fc.property(fc.array(count, { minLength: 8, maxLength: 8 }), damages, (numbers, all) => {
      const [term = 0, voted = 0, accepted = 0, acceptedAt = 0, committed = 0] = numbers;
      const [witnessTerm = 0, lastTerm = 0, lastIndex = 0] = numbers.slice(5);
      const promises = {
        ...{ term: toTerm(term), votedTerm: toTerm(voted), acceptedTerm: toTerm(accepted) },
        ...{ acceptedIndex: toLogIndex(acceptedAt), committedIndex: toLogIndex(committed) },
        witness: {
          term: toTerm(witnessTerm),
          last: { term: toTerm(lastTerm), index: toLogIndex(lastIndex) },
        },
      };
      const whole = encodeAcknowledgedState(promises);
      assert.deepEqual(decodeAcknowledgedState(whole), promises);
      const { witness, ...read } = decodeAcknowledgedState(damaged(whole, all)) ?? promises;
      const values = [...Object.values(read), witness.term, ...Object.values(witness.last)];
      assert.ok(values.every((each) => Number.isSafeInteger(each) && each >= 0));
    }),
    runs,
  );
});
