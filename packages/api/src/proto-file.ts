/** A .proto file, for gRPC's reflection. */
export interface ProtoFile {
  readonly name: string;
  /** Names of the files that it imports. */
  readonly dependencies: readonly string[];
  /** Full names of the services, methods, messages and enums that it declares. */
  readonly symbols: readonly string[];
  /** The file's encoded `google.protobuf.FileDescriptorProto`. */
  readonly base64: string;
}
