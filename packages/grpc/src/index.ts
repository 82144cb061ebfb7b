export { removeAbandonedSocket } from "./abandoned-socket.ts";
export { InvalidOptionsError, ListenError } from "./errors.ts";
export { GrpcJsServer } from "./grpc-js/server.ts";
export { Http2RpcServer } from "./http2-rpc-server.ts";
export {
  type ListenAddress,
  PortServer,
  type PortServerDependencies,
  type PortServerOptions,
  type RefusedReason,
} from "./port-server.ts";
export type {
  BidiStream,
  BidiStreamHandler,
  RpcCall,
  RpcMethod,
  RpcObserver,
  RpcServer,
  RpcStatus,
  RpcStream,
  ServerStreamHandler,
  UnaryCall,
  UnaryHandler,
} from "./rpc-server.ts";
export { StatusCode } from "./status-code.ts";
