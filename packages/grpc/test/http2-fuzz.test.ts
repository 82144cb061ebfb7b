import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, it } from "node:test";
import { FrameFlag, FrameType } from "../src/http2/frame.ts";
import { call, describeFrame, errorName, preface, settings, windowUpdate } from "./http2/frames.ts";
import { chunksOf, conversation, mutate, Random } from "./http2/random-conversation.ts";
import { type Answer, RawClient } from "./http2/raw-client.ts";
import { paths, TestServer } from "./http2/test-server.ts";
import { WindowGame } from "./http2/window-game.ts";

/** Runs rounds with seeds from 1, several at a time. A failure reports its seed. */
async function rounds(
  count: number,
  round: (random: Random, server: TestServer) => Promise<void>,
): Promise<void> {
  // Some clients never acknowledge the server's settings, and a busy machine must not end their
  // rounds.
  const options = { answerTimeoutMillis: 60_000 };
  await TestServer.run(async (server) => {
    const crowd = 16;
    for (let begin = 1; begin <= count; begin += crowd) {
      const seeds = Array.from({ length: crowd }, (_, index) => begin + index);
      const attempts = seeds.map((seed) => {
        return round(new Random(seed), server).catch((cause: unknown) => {
          throw new Error(`Failed with seed ${seed}`, { cause });
        });
      });
      await Promise.all(attempts);
      await server.untilIdle(`with seeds from ${begin} on`);
      await server.untilDeserted(`with seeds from ${begin} on`);
      await server.canary();
    }
  }, options);
}

async function deliver(client: RawClient, chunks: readonly Buffer[]): Promise<void> {
  for (const chunk of chunks) {
    if (client.socket.destroyed) return;
    client.send(chunk);
    await new Promise((resolve) => setImmediate(resolve));
  }
}

/** Leaves by FIN or RST, and sees the connection close. */
async function leave(random: Random, client: RawClient): Promise<void> {
  const { socket } = client;
  if (random.oneIn(3)) socket.resetAndDestroy();
  else socket.end();
  if (!socket.closed) await once(socket, "close");
  checkFrames(client);
}

const definedFlags: ReadonlyMap<number, number> = new Map([
  [FrameType.DATA, FrameFlag.END_STREAM | FrameFlag.PADDED],
  [FrameType.HEADERS, FrameFlag.END_STREAM | FrameFlag.END_HEADERS | FrameFlag.PADDED],
  [FrameType.SETTINGS, FrameFlag.ACK],
  [FrameType.PING, FrameFlag.ACK],
  [FrameType.CONTINUATION, FrameFlag.END_HEADERS],
]);

/**
 * Checks everything that a server sent on one connection: frames of legal size and flags, nothing
 * after the end of a stream, no internal error. Header blocks have been decoded already.
 */
function checkFrames(client: RawClient): void {
  const ended = new Set<number>();
  let isInBlock = false;
  for (const frame of client.seen) {
    const { type, flags, stream, payload } = frame;
    const text = describeFrame(frame);
    assert.ok(payload.length <= 16_384, text);
    assert.equal(flags & ~(definedFlags.get(type) ?? 0), 0, `${text}: undefined flags`);
    assert.equal(isInBlock, type === FrameType.CONTINUATION, `${text} in or out of a block`);
    const isBlock = type === FrameType.HEADERS || type === FrameType.CONTINUATION;
    if (isBlock) isInBlock = (flags & FrameFlag.END_HEADERS) === 0;
    if (type === FrameType.HEADERS || type === FrameType.DATA) {
      assert.ok(!ended.has(stream), `${text} behind the end of its stream`);
      assert.equal(stream % 2, 1, text);
      if ((flags & FrameFlag.END_STREAM) !== 0) ended.add(stream);
    } else if (type === FrameType.RST_STREAM) {
      assert.notEqual(errorName(payload.readUInt32BE(0)), "INTERNAL_ERROR", text);
      ended.add(stream);
    } else if (type === FrameType.GOAWAY) {
      assert.notEqual(errorName(payload.readUInt32BE(4)), "INTERNAL_ERROR", text);
    } else if (type === FrameType.PUSH_PROMISE || type > FrameType.CONTINUATION) {
      assert.fail(text);
    }
  }
}

describe("HTTP/2 fuzzers", () => {
  it("malformed conversations end at most their own connection", async () => {
    await rounds(160, async (random, server) => {
      const client = new RawClient(server.port, { isPolite: random.oneIn(2) });
      const valid = conversation(random, { isPure: false });
      const frames = random.oneIn(8) ? valid : mutate(random, valid);
      const bytes = Buffer.concat([preface, settings(), ...frames]);
      await deliver(client, chunksOf(random, bytes));
      await leave(random, client);
    });
  });

  it("valid conversations get the same responses however they are split", async () => {
    await rounds(48, async (random, server) => {
      const frames = conversation(random, { isPure: true });
      const bytes = Buffer.concat(frames);
      const opening = frames.filter((frame) => frame[3] === FrameType.HEADERS);
      const calls = new Set(opening.map((frame) => frame.readUInt32BE(5)));
      const answersTo = async (chunks: readonly Buffer[]): Promise<readonly Answer[]> => {
        const client = await server.open({ settings: [[4, 1_000_000_000]] });
        client.send(windowUpdate(0, 1_000_000_000));
        await deliver(client, chunks);
        const answers: Answer[] = [];
        for (const stream of calls) answers.push(await client.answer(stream));
        await leave(random, client);
        return answers;
      };
      assert.deepEqual(await answersTo(chunksOf(random, bytes)), await answersTo([bytes]));
    });
  });

  it("windows of any size are respected, and everything arrives in the end", async () => {
    await rounds(48, async (random, server) => {
      const game = new WindowGame(random.below(3_000));
      const client = await server.open({ settings: [[4, game.initialWindow]], isPolite: false });
      game.attach(client);
      const expected = new Map<number, number>();
      for (let count = 1 + random.below(6); count > 0; count -= 1) {
        const stream = client.newStream();
        const messages = random.below(30);
        const size = random.below(4_000);
        expected.set(stream, messages * (size + 5));
        game.open(stream);
        client.send(call(stream, paths.flood, `${messages} ${size}`));
      }
      for (let move = random.below(40); move > 0; move -= 1) {
        game.move(random, [...expected.keys()]);
        if (random.oneIn(3)) await client.barrier();
      }
      await game.release([...expected.keys()]);
      for (const [stream, bytes] of expected) {
        const { grpcStatus, body } = await client.answer(stream);
        assert.deepEqual([grpcStatus, body.length], ["0", bytes]);
      }
      game.check();
      await leave(random, client);
    });
  });
});
