// Loaded on demand, with @grpc/grpc-js.
export { GrpcJsServer } from "@quorate/grpc";
