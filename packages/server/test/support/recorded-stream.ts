import type { BidiStream, RpcStatus, UnaryCall } from "@quorate/grpc";

/** A call that records what the server does with it. */
export class RecordedStream implements BidiStream, UnaryCall {
  readonly peer: string = "test";
  readonly peerCommonName: string | undefined;
  isCancelled = false;
  readonly #onCancel: (() => void)[] = [];
  /** What the transport says that it still holds. */
  bufferedBytes: number = 0;
  readonly messages: Uint8Array[] = [];
  readonly #headers: Readonly<Record<string, string>>;
  status: RpcStatus | "ok" | undefined;
  isPaused = false;
  readonly #unread: Uint8Array[] = [];
  /** Whether writes are taken. */
  hasRoom = true;
  /** While it is set, large responses wait, and it collects what resumes them. */
  turns: (() => void)[] | undefined;
  #onMessage: (message: Uint8Array) => void = () => undefined;
  #onDrain: () => void = () => undefined;

  constructor(headers: Readonly<Record<string, string>> = {}, commonName?: string) {
    this.#headers = headers;
    this.peerCommonName = commonName;
  }

  header(name: string): string | undefined {
    return this.#headers[name];
  }

  remainingMillis(): undefined {
    return undefined;
  }

  onCancel(listener: () => void): void {
    this.#onCancel.push(listener);
  }

  /** The client goes away. */
  cancel(): void {
    this.isCancelled = true;
    for (const listener of this.#onCancel) listener();
  }

  respond(chunks: readonly Uint8Array[]): void {
    this.messages.push(Buffer.concat(chunks));
    this.status ??= "ok";
  }

  waitForTurn(resume: () => void): boolean {
    return this.turns?.push(resume) !== undefined;
  }

  fail(status: RpcStatus): void {
    this.status ??= status;
  }

  write(chunks: readonly Uint8Array[]): boolean {
    this.messages.push(Buffer.concat(chunks));
    return this.hasRoom;
  }

  writeFramed(framed: Uint8Array, count: number): boolean {
    const bytes = Buffer.from(framed);
    let begin = 0;
    for (let index = 0; index < count; index += 1) {
      const end = begin + 5 + bytes.readUInt32BE(begin + 1);
      this.messages.push(bytes.subarray(begin + 5, end));
      begin = end;
    }
    return this.hasRoom;
  }

  end(): void {
    this.status ??= "ok";
  }

  onMessage(listener: (message: Uint8Array) => void): void {
    this.#onMessage = listener;
  }

  onDrain(listener: () => void): void {
    this.#onDrain = listener;
  }

  onHalfClose(): void {
    // These calls are never closed by half.
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
    for (const message of this.#unread.splice(0)) this.receive(message);
  }

  /** The client sends a message. */
  receive(message: Uint8Array): void {
    if (this.isPaused) this.#unread.push(message);
    else this.#onMessage(message);
  }

  /** The client has read everything. */
  drain(): void {
    this.hasRoom = true;
    this.#onDrain();
  }
}
