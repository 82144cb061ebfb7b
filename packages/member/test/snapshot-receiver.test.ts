import { FrameKind } from "@quorate/member";
import assert from "node:assert/strict";
import type { Socket } from "node:net";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import { crc32 } from "node:zlib";
import { noopLogger } from "@quorate/platform";
import { SimFileSystem } from "../../../test/support/sim/index.ts";
import {
  emptyConfiguration,
  encodeMessage,
  toLogIndex,
  toMemberId,
  toTerm,
  type SnapshotMessage,
} from "@quorate/raft";
import { snapshotName } from "@quorate/wal";
import { fc } from "../../../test/support/property.ts";
import { fuzzBytes } from "../../../test/support/fuzz.ts";
import { SnapshotReceiver } from "../src/log/snapshot-receiver.ts";
import { SnapshotFileReceiver } from "../../server/src/peer/snapshot-file-receiver.ts";

const from = toMemberId(2n);
const message: SnapshotMessage = {
  ...{ kind: "snapshot", from, to: toMemberId(3n), term: toTerm(4) },
  snapshot: { index: toLogIndex(70), term: toTerm(4), configuration: emptyConfiguration },
};
const begin = Buffer.concat(encodeMessage(message));
const path = `/snap/${snapshotName(toTerm(4), toLogIndex(70))}`;
/** Whole pages, as databases are. */
const state = Buffer.alloc(8_192, "state");

interface Setting {
  readonly files?: SimFileSystem;
  readonly verify?: (path: string) => Promise<void>;
  readonly after?: Promise<void> | undefined;
}

/** A receiver that writes into `/snap`, and what it reports. */
async function createIntake({ files = new SimFileSystem(), verify, after }: Setting = {}) {
  await files.makeDirectory("/snap");
  const told: string[] = [];
  const intake = new SnapshotReceiver(
    {
      ...{ fileSystem: files, directory: "/snap", from },
      verify: verify ?? ((): Promise<void> => Promise.resolve()),
      ...(after && { after }),
    },
    {
      onComplete: ({ snapshot }) => told.push(`complete ${snapshot.index}`),
      onEnd: (isOk) => told.push(`end ${isOk}`),
    },
  );
  return { files, told, intake };
}

test("a received state is verified as a whole before consensus gets its message", async () => {
  const verified: string[] = [];
  const verify = (file: string): Promise<void> => Promise.resolve(void verified.push(file));
  const { files, told, intake } = await createIntake({ verify });
  await intake.begin(begin);
  await intake.write(state);
  await intake.finish();
  assert.deepEqual(verified, [path]);
  assert.deepEqual(told, ["complete 70", "end true"]);
  assert.ok(await files.stat(path));
});

test("a state that is damaged or too large for the disk is refused and leaves no file", async () => {
  const settings: readonly (readonly [RegExp, Setting])[] = [
    [
      /damaged where it was sent/,
      { verify: () => Promise.reject(new Error("damaged where it was sent")) },
    ],
    // There is no room for the checksum.
    [/ENOSPC/, { files: new SimFileSystem({ capacityBytes: state.length }) }],
  ];
  for (const [problem, setting] of settings) {
    const { files, told, intake } = await createIntake(setting);
    await intake.begin(begin);
    await intake.write(state);
    await assert.rejects(intake.finish(), problem);
    assert.deepEqual(told, ["end false"], "consensus never hears of it");
    assert.deepEqual(await files.list("/snap"), []);
  }
});

test("a state that would fill the disk is refused while there is room left", async () => {
  const files = new SimFileSystem({ capacityBytes: 100 * state.length });
  const { intake } = await createIntake({ files });
  await intake.begin(begin);
  const receive = async (): Promise<void> => {
    for (let chunk = 0; chunk < 100; chunk++) await intake.write(state);
  };
  await assert.rejects(receive(), { code: "disk-full" });
  assert.ok((await files.freeBytes("/snap")) >= 10 * state.length);
});

test("the leader's newer snapshot replaces one that is still arriving", async () => {
  const first = await createIntake();
  await first.intake.begin(begin);
  const underWay = first.intake.write(state);
  const { files } = first;
  const second = await createIntake({ files, after: first.intake.giveWay() });
  await second.intake.begin(begin);
  await underWay;
  await assert.rejects(first.intake.write(state), /the leader sends a newer one/);
  await assert.rejects(first.intake.finish(), /the leader sends a newer one/);
  await first.intake.abort();
  await second.intake.write(state);
  const finished = second.intake.finish();
  assert.equal(second.intake.giveWay(), undefined);
  await finished;
  assert.deepEqual([first.told, second.told], [["end false"], ["complete 70", "end true"]]);
  assert.ok(await files.stat(path));
});

/** The part of a socket that a receiver uses. Its errors are handled, as a connection's are. */
function toSocket(stream: PassThrough): Socket {
  stream.on("error", () => undefined);
  return Object.assign(stream, { destroySoon: () => stream.end() }) as unknown as Socket;
}

test("a snapshot with frames in any order is complete as it was sent, or leaves nothing", async () => {
  const frame = fc.oneof(
    fc.constantFrom("begin" as const, "chunk" as const, "end" as const),
    fc.tuple(fc.constantFrom(...Object.values(FrameKind)), fuzzBytes(60)),
  );
  await fc.assert(
    fc.property(fc.array(frame, { maxLength: 8 }), async (frames) => {
      const { files, told, intake } = await createIntake();
      const stream = new SnapshotFileReceiver(toSocket(new PassThrough()), intake, noopLogger);
      const crc = Buffer.alloc(4);
      for (const each of frames) {
        if (each === "begin") stream.handle(FrameKind.snapshotBegin, begin);
        else if (each === "end") stream.handle(FrameKind.snapshotEnd, Buffer.from(crc));
        else if (each === "chunk") {
          crc.writeUInt32LE(crc32(state, crc.readUInt32LE()));
          stream.handle(FrameKind.snapshotChunk, state);
        } else stream.handle(...each);
      }
      stream.abort();
      while (!told.some((each) => each.startsWith("end"))) await new Promise(setImmediate);
      // Anything that could follow the end has arrived by then.
      for (let turn = 0; turn < 20; turn += 1) await new Promise(setImmediate);
      const isComplete = told.includes("complete 70");
      assert.deepEqual(told, isComplete ? ["complete 70", "end true"] : ["end false"]);
      assert.equal((await files.list("/snap")).length, isComplete ? 1 : 0);
      const end = frames.indexOf("end");
      const isWhole =
        end > 0 &&
        frames.slice(0, end).every((each, at) => each === (at === 0 ? "begin" : "chunk"));
      if (isWhole) assert.ok(isComplete);
    }),
    { seed: 1, numRuns: 150 },
  );
});
