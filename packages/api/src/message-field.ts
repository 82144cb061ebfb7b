/** A field of a message as its .proto file declares it, for what reads messages of any type. */
export interface MessageField {
  readonly number: number;
  /** The field's name in the .proto file, such as `create_revision`. */
  readonly name: string;
  readonly type: ScalarType | EnumField | MessageTypeField;
  /** Keys of maps are strings. @default "single" */
  readonly cardinality?: "repeated" | "map";
}

/** The scalar types that the protocol uses. */
export type ScalarType = "bool" | "bytes" | "int32" | "int64" | "string" | "uint32" | "uint64";

/** The type of a field that holds one of a set of numbers. */
export interface EnumField {
  readonly enum: Readonly<Record<string, number>>;
}

/** The type of a field that holds a message, by the name of its fields in `messageFields`. */
export interface MessageTypeField {
  readonly message: string;
}
