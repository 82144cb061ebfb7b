import { services } from "@quorate/api";
import type { BidiStream, PortServer, RpcMethod } from "@quorate/grpc";

/**
 * Reports how long a connection has waited for its TLS handshake, when that connection first renews
 * leases.
 *
 * After an outage, that keeps the leases of the holders who are still in the queue. The connections
 * of a batch job wait only for each other, and must not keep the lock of a dead holder.
 */
export function noteHandshakeDelay(
  method: RpcMethod,
  ports: readonly Pick<PortServer, "takeWaitedMillis">[],
  onDelay: (millis: number) => void,
): RpcMethod {
  if (method.kind !== "bidi-stream" || method.path !== services.lease.leaseKeepAlive.path)
    return method;
  return {
    ...method,
    handle: (stream: BidiStream) => {
      for (const port of ports) onDelay(port.takeWaitedMillis(stream.peer));
      method.handle(stream);
    },
  };
}
