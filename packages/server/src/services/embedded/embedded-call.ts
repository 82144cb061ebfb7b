import { StatusCode, type RpcCall, type RpcStatus } from "@quorate/grpc";

/** The call from outside that calls inside the server are made for. */
export type Caller = Omit<RpcCall, "fail" | "bufferedBytes">;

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
