import {
  type BidiStream,
  type RpcCall,
  type RpcMethod,
  type RpcStream,
  StatusCode,
  type UnaryCall,
} from "@quorate/grpc";
import { endSpan, startCallSpan, traceparentOf, type Tracing } from "@quorate/platform";

const codeNames = new Map(Object.entries(StatusCode).map(([name, code]) => [code, name]));

/** The same method, with a span for each sampled call. */
export function traceMethod(tracing: Tracing, method: RpcMethod): RpcMethod {
  const { path } = method;
  switch (method.kind) {
    case "unary":
      return {
        ...method,
        handle: (bytes: Uint8Array, call: UnaryCall) =>
          serve(tracing, path, call, (traced) => method.handle(bytes, traced)),
      };
    case "server-stream":
      return {
        ...method,
        handle: (bytes: Uint8Array, call: RpcStream) =>
          serve(tracing, path, call, (traced) => method.handle(bytes, traced)),
      };
    case "bidi-stream":
      return { ...method, handle: (call: BidiStream) => serve(tracing, path, call, method.handle) };
  }
}

/**
 * Gives the handler of a sampled call a stand-in for it, which ends the span with the call. Its
 * `traceparent` names that span, so whatever is done with the caller's headers becomes a child.
 */
function serve<Call extends RpcCall & Partial<UnaryCall & RpcStream>>(
  tracing: Tracing,
  path: string,
  call: Call,
  handle: (call: Call) => void,
): void {
  const span = startCallSpan(tracing.tracer, "SERVER", path, tracing.extract(call));
  if (!span.isRecording()) {
    handle(call);
    return;
  }
  const end = (code: StatusCode): void => {
    if (!span.isRecording()) return;
    const name = codeNames.get(code) ?? "UNKNOWN";
    span.setAttribute("rpc.response.status_code", name);
    endSpan(span, code === StatusCode.OK ? undefined : name);
  };
  const overrides: Partial<UnaryCall & RpcStream> = {
    header: (name) => (name === "traceparent" ? traceparentOf(span) : call.header(name)),
    respond: (chunks) => {
      end(StatusCode.OK);
      call.respond?.(chunks);
    },
    end: () => {
      end(StatusCode.OK);
      call.end?.();
    },
    fail: (status) => {
      end(status.code);
      call.fail(status);
    },
  };
  const get = (_: Call, name: string): unknown => {
    const value: unknown = Reflect.get(overrides, name) ?? Reflect.get(call, name);
    return typeof value === "function" ? value.bind(call) : value;
  };
  call.onCancel(() =>
    end(call.remainingMillis() === 0 ? StatusCode.DEADLINE_EXCEEDED : StatusCode.CANCELLED),
  );
  try {
    handle(new Proxy(call, { get }));
  } catch (error) {
    end(StatusCode.INTERNAL);
    throw error;
  }
}
