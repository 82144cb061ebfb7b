/** A state on its way to a member: a stream that can be cut, slowed and damaged at any piece. */
import { crc32 } from "node:zlib";
import type { IncomingSnapshot, OutgoingSnapshot } from "@quorate/server";
import { CheckFailure } from "../checkers/check-failure.ts";
import { drawDelay } from "./link-faults.ts";
import type { NetworkPath, NetworkProcess, PeerNetwork } from "./peer-network.ts";

/** A stream on which nothing moves for this long is given up (B10). */
const silenceMaxMillis = 10_000;
const lookMillis = 250;
/** Most pieces of a chunk: where a stream can break. */
const piecesMax = 6;

export class StateStream {
  readonly path: NetworkPath;
  /** Whether something on the way has forgotten the stream: nothing arrives any more. */
  isForgotten = false;
  readonly #network: PeerNetwork;
  readonly #sender: NetworkProcess;
  #receiver: NetworkProcess | undefined;
  /** Takes what arrives; undefined before the peer has agreed, and from the last step on. */
  #sink: IncomingSnapshot | undefined;
  #failure: Error | undefined;
  #isOver = false;
  /** Ends what the sender waits for. */
  #wake: () => void = () => undefined;

  constructor(network: PeerNetwork, sender: NetworkProcess, path: NetworkPath) {
    this.#network = network;
    this.#sender = sender;
    this.path = path;
  }

  /** Sends a state. @throws when the peer refuses, the stream breaks or `signal` aborts */
  async send(snapshot: OutgoingSnapshot, signal: AbortSignal): Promise<void> {
    const onAbort = (): void => this.fail("it was cancelled");
    signal.addEventListener("abort", onAbort, { once: true });
    if (signal.aborted) onAbort();
    this.#watch(0);
    try {
      await this.#open();
      await this.#sendAll(snapshot);
      this.#network.options.coverage.sometimes("a state was streamed", true);
    } finally {
      this.#isOver = true;
      this.#abortSink();
      signal.removeEventListener("abort", onAbort);
    }
  }

  /** Ends the stream on both sides. */
  fail(problem: string): void {
    this.#failure ??= new Error(`Cannot send snapshot: ${problem}`);
    this.#abortSink();
    this.#wake();
  }

  async #open(): Promise<void> {
    await this.#pass();
    const { from, to } = this.path;
    const receiver = this.#network.reach(from, to);
    if (receiver?.handler.admit(from) !== "known") this.fail("the peer does not know this member");
    this.#receiver = receiver;
    await this.#wait((resolve) => {
      receiver?.deliver(() => {
        this.#sink = receiver.handler.openSnapshot(from);
        if (this.#sink === undefined) this.fail("the peer is busy");
        else resolve();
      });
    });
  }

  async #sendAll({ message, chunks }: OutgoingSnapshot): Promise<void> {
    let sentCrc = 0;
    let receivedCrc = 0;
    let isDamaged = false;
    await this.#atReceiver((sink) => sink.begin(message));
    for await (const chunk of chunks) {
      sentCrc = crc32(chunk, sentCrc);
      const size = Math.ceil(chunk.length / this.path.random.between(1, piecesMax));
      for (let at = 0; at < chunk.length; at += size) {
        const piece = this.#damage(chunk.subarray(at, at + size));
        receivedCrc = crc32(piece.bytes, receivedCrc);
        isDamaged ||= piece.isDamaged;
        await this.#atReceiver((sink) => sink.write(piece.bytes));
      }
    }
    await this.#atReceiver(async (sink) => {
      // The real transport compares them in the same way.
      if (receivedCrc !== sentCrc) throw new Error("it is not what the sender sent");
      // From here on the receiver finishes by itself, whatever becomes of the stream.
      this.#sink = undefined;
      await sink.finish();
      if (!isDamaged) return;
      this.#network.options.onFailure(new CheckFailure("B7", "a damaged snapshot was accepted"));
    });
  }

  /** A piece as it arrives, or the end of the stream. */
  #damage(piece: Uint8Array): { readonly bytes: Uint8Array; readonly isDamaged: boolean } {
    const { random, faults } = this.path;
    const { snapshotCutProbability, snapshotCorruptProbability } = faults;
    if (snapshotCutProbability > 0 && random.chance(snapshotCutProbability)) this.fail("it broke");
    if (snapshotCorruptProbability === 0 || !random.chance(snapshotCorruptProbability)) {
      return { bytes: piece, isDamaged: false };
    }
    const bytes = Uint8Array.from(piece);
    const at = random.nextInt(bytes.length);
    bytes[at] = (bytes[at] ?? 0) ^ (1 << random.nextInt(8));
    return { bytes, isDamaged: true };
  }

  /** Has something arrive; resolves when the receiver has dealt with it. */
  async #atReceiver(step: (sink: IncomingSnapshot) => Promise<void>): Promise<void> {
    await this.#pass();
    await this.#wait((resolve) => {
      this.#receiver?.deliver(() => {
        if (this.#sink === undefined) return;
        step(this.#sink).then(resolve, (error: unknown) => this.fail(String(error)));
      });
    });
  }

  /** Time on the way, which stands still while nothing moves. */
  async #pass(): Promise<void> {
    const { random, faults } = this.path;
    let millis = random.nextFloat() * faults.snapshotPauseMillis + drawDelay(faults, random);
    do {
      await this.#wait((resolve) => this.#network.options.scheduler.schedule(millis, resolve));
      millis = lookMillis;
    } while (this.#isStalled());
  }

  /** Waits, in the process of the sender, for something or for the end of the stream. */
  #wait(begin: (resolve: () => void) => void): Promise<void> {
    return new Promise((resolve, reject) => {
      const wake = (): void => {
        this.#sender.deliver(() => {
          if (this.#failure === undefined) resolve();
          else reject(this.#failure);
        });
      };
      this.#wake = wake;
      if (this.#failure === undefined) begin(wake);
      else wake();
    });
  }

  /** Either side gives up a stream on which nothing moves: the other may stand still (B12). */
  #watch(silentMillis: number): void {
    this.#network.options.scheduler.schedule(lookMillis, () => {
      if (this.#isOver || this.#failure !== undefined) return;
      const isAsleep = this.#sender.isPaused() || this.#receiver?.isPaused() === true;
      if (silentMillis < silenceMaxMillis) {
        this.#watch(isAsleep || this.#isStalled() ? silentMillis + lookMillis : 0);
        return;
      }
      const { coverage } = this.#network.options;
      coverage.sometimes("a silent stream of a state was given up", true);
      this.fail("the peer does not answer");
    });
  }

  #isStalled(): boolean {
    const { from, to } = this.path;
    const isGone = this.#receiver !== undefined && this.#network.processOf(to) === undefined;
    const isOpen = this.#network.isOpen(from, to) && this.#network.isOpen(to, from);
    return this.isForgotten || isGone || !isOpen;
  }

  #abortSink(): void {
    const sink = this.#sink;
    this.#sink = undefined;
    if (sink === undefined) return;
    this.#receiver?.deliver(() => void sink.abort().catch(() => undefined));
  }
}
