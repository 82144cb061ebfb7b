import { StatusCode, type RpcCall, type RpcStatus } from "@quorate/grpc";

/** The call from outside that calls inside the server are made for. */
export type Caller = Omit<RpcCall, "fail" | "bufferedBytes">;

/** A call inside the server, as the method that serves it sees it. */
export abstract class EmbeddedCall implements RpcCall {
  readonly #caller: Caller;

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  abstract fail(status: RpcStatus): void;

  get bufferedBytes(): number {
    return 0;
  }

  get peer(): string {
    return this.#caller.peer;
  }

  get peerCommonName(): string | undefined {
    return this.#caller.peerCommonName;
  }

  get isCancelled(): boolean {
    return this.#caller.isCancelled;
  }

  header(name: string): string | undefined {
    return this.#caller.header(name);
  }

  remainingMillis(): number | undefined {
    return this.#caller.remainingMillis();
  }

  onCancel(listener: () => void): void {
    this.#caller.onCancel(listener);
  }
}

/** A call inside the server that ended with an error. */
export class EmbeddedCallError extends Error {
  override readonly name = "EmbeddedCallError";
  readonly status: RpcStatus;

  constructor(status: RpcStatus) {
    super(status.message);
    this.status = status;
  }
}

/** The error of a call whose caller has gone away. */
export function cancelledError(): EmbeddedCallError {
  return new EmbeddedCallError({ code: StatusCode.CANCELLED, message: "context canceled" });
}
