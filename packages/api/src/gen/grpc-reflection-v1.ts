// Generated from packages/api/proto by `node packages/api/codegen/generate.ts`. Do not edit.
import { Reader } from "@quorate/encoding";
import { bytesSize, int32Size, stringSize, Writer } from "../writer.ts";

const noLengths: number[] = [];

/**
 * One question.
 *
 * `grpc.reflection.v1.ServerReflectionRequest` as decoded: every field is there.
 */
export interface ServerReflectionRequest {
  host: string;
  messageRequest: ServerReflectionRequestMessageRequest | undefined;
}

/** {@link ServerReflectionRequest} to encode: what is absent has its default. */
export interface ServerReflectionRequestInit {
  readonly host?: string | undefined;
  readonly messageRequest?: ServerReflectionRequestMessageRequestInit | undefined;
}

/** The oneof `message_request` of {@link ServerReflectionRequest}: at most one of its fields. */
export type ServerReflectionRequestMessageRequest =
  | { readonly case: "fileByFilename"; readonly value: string }
  | { readonly case: "fileContainingSymbol"; readonly value: string }
  | { readonly case: "fileContainingExtension"; readonly value: ExtensionRequest }
  | { readonly case: "allExtensionNumbersOfType"; readonly value: string }
  | { readonly case: "listServices"; readonly value: string };

/** The oneof `message_request` of {@link ServerReflectionRequestInit}: at most one of its fields. */
export type ServerReflectionRequestMessageRequestInit =
  | { readonly case: "fileByFilename"; readonly value: string }
  | { readonly case: "fileContainingSymbol"; readonly value: string }
  | { readonly case: "fileContainingExtension"; readonly value: ExtensionRequestInit }
  | { readonly case: "allExtensionNumbersOfType"; readonly value: string }
  | { readonly case: "listServices"; readonly value: string };

function mergeServerReflectionRequest(reader: Reader, message: ServerReflectionRequest): void {
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 10:
        message.host = reader.string();
        break;
      case 26:
        message.messageRequest = { case: "fileByFilename", value: reader.string() };
        break;
      case 34:
        message.messageRequest = { case: "fileContainingSymbol", value: reader.string() };
        break;
      case 42: {
        const outerEnd = reader.enter();
        const previous = message.messageRequest;
        const value =
          previous?.case === "fileContainingExtension" ? previous.value : createExtensionRequest();
        mergeExtensionRequest(reader, value);
        message.messageRequest = { case: "fileContainingExtension", value };
        reader.leave(outerEnd);
        break;
      }
      case 50:
        message.messageRequest = { case: "allExtensionNumbersOfType", value: reader.string() };
        break;
      case 58:
        message.messageRequest = { case: "listServices", value: reader.string() };
        break;
      default:
        reader.skipUnknown(tag, tag >>> 3 === 1 || (tag >>> 3 >= 3 && tag >>> 3 <= 7));
    }
  }
}

/**
 * Decodes `grpc.reflection.v1.ServerReflectionRequest`; bytes fields are views into `bytes`.
 *
 * @throws DecodeError if `bytes` are malformed.
 */
export function decodeServerReflectionRequest(bytes: Uint8Array): ServerReflectionRequest {
  const message = createServerReflectionRequest();
  mergeServerReflectionRequest(new Reader(bytes), message);
  return message;
}

function sizeServerReflectionRequest(
  message: ServerReflectionRequestInit,
  lengths: number[],
): number {
  let size = 0;
  const host = message.host;
  if (host !== undefined && host !== "") size += 1 + stringSize(host);
  const messageRequest = message.messageRequest;
  if (messageRequest !== undefined) {
    switch (messageRequest.case) {
      case "fileByFilename":
        size += 1 + stringSize(messageRequest.value);
        break;
      case "fileContainingSymbol":
        size += 1 + stringSize(messageRequest.value);
        break;
      case "fileContainingExtension":
        {
          const slot = lengths.push(0) - 1;
          const nestedSize = sizeExtensionRequest(messageRequest.value, lengths);
          lengths[slot] = nestedSize;
          size += 1 + bytesSize(nestedSize);
        }
        break;
      case "allExtensionNumbersOfType":
        size += 1 + stringSize(messageRequest.value);
        break;
      case "listServices":
        size += 1 + stringSize(messageRequest.value);
        break;
    }
  }
  return size;
}

function writeServerReflectionRequest(writer: Writer, message: ServerReflectionRequestInit): void {
  const host = message.host;
  if (host !== undefined && host !== "") {
    writer.byte(10);
    writer.string(host);
  }
  const messageRequest = message.messageRequest;
  if (messageRequest !== undefined) {
    switch (messageRequest.case) {
      case "fileByFilename":
        writer.byte(26);
        writer.string(messageRequest.value);
        break;
      case "fileContainingSymbol":
        writer.byte(34);
        writer.string(messageRequest.value);
        break;
      case "fileContainingExtension":
        writer.byte(42);
        writer.nestedLength();
        writeExtensionRequest(writer, messageRequest.value);
        break;
      case "allExtensionNumbersOfType":
        writer.byte(50);
        writer.string(messageRequest.value);
        break;
      case "listServices":
        writer.byte(58);
        writer.string(messageRequest.value);
        break;
    }
  }
}

/** Encodes `grpc.reflection.v1.ServerReflectionRequest`. */
export function encodeServerReflectionRequest(message: ServerReflectionRequestInit): Uint8Array {
  const lengths: number[] = [];
  const writer = new Writer(sizeServerReflectionRequest(message, lengths), lengths);
  writeServerReflectionRequest(writer, message);
  return writer.finish();
}

function createServerReflectionRequest(): ServerReflectionRequest {
  return {
    host: "",
    messageRequest: undefined,
  };
}

/**
 * Names an extension; proto3 has none.
 *
 * `grpc.reflection.v1.ExtensionRequest` as decoded: every field is there.
 */
export interface ExtensionRequest {
  containingType: string;
  extensionNumber: number;
}

/** {@link ExtensionRequest} to encode: what is absent has its default. */
export interface ExtensionRequestInit {
  readonly containingType?: string | undefined;
  readonly extensionNumber?: number | undefined;
}

function mergeExtensionRequest(reader: Reader, message: ExtensionRequest): void {
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 10:
        message.containingType = reader.string();
        break;
      case 16:
        message.extensionNumber = reader.int32();
        break;
      default:
        reader.skipUnknown(tag, tag >>> 3 <= 2);
    }
  }
}

/**
 * Decodes `grpc.reflection.v1.ExtensionRequest`; bytes fields are views into `bytes`.
 *
 * @throws DecodeError if `bytes` are malformed.
 */
export function decodeExtensionRequest(bytes: Uint8Array): ExtensionRequest {
  const message = createExtensionRequest();
  mergeExtensionRequest(new Reader(bytes), message);
  return message;
}

function sizeExtensionRequest(message: ExtensionRequestInit, _lengths: number[]): number {
  let size = 0;
  const containingType = message.containingType;
  if (containingType !== undefined && containingType !== "") size += 1 + stringSize(containingType);
  const extensionNumber = message.extensionNumber;
  if (extensionNumber !== undefined && extensionNumber !== 0)
    size += 1 + int32Size(extensionNumber);
  return size;
}

function writeExtensionRequest(writer: Writer, message: ExtensionRequestInit): void {
  const containingType = message.containingType;
  if (containingType !== undefined && containingType !== "") {
    writer.byte(10);
    writer.string(containingType);
  }
  const extensionNumber = message.extensionNumber;
  if (extensionNumber !== undefined && extensionNumber !== 0) {
    writer.byte(16);
    writer.varint(extensionNumber);
  }
}

/** Encodes `grpc.reflection.v1.ExtensionRequest`. */
export function encodeExtensionRequest(message: ExtensionRequestInit): Uint8Array {
  const writer = new Writer(sizeExtensionRequest(message, noLengths));
  writeExtensionRequest(writer, message);
  return writer.finish();
}

function createExtensionRequest(): ExtensionRequest {
  return {
    containingType: "",
    extensionNumber: 0,
  };
}

/**
 * The answer to one question.
 *
 * `grpc.reflection.v1.ServerReflectionResponse` as decoded: every field is there.
 */
export interface ServerReflectionResponse {
  validHost: string;
  originalRequest: ServerReflectionRequest | undefined;
  messageResponse: ServerReflectionResponseMessageResponse | undefined;
}

/** {@link ServerReflectionResponse} to encode: what is absent has its default. */
export interface ServerReflectionResponseInit {
  readonly validHost?: string | undefined;
  readonly originalRequest?: ServerReflectionRequestInit | undefined;
  readonly messageResponse?: ServerReflectionResponseMessageResponseInit | undefined;
}

/** The oneof `message_response` of {@link ServerReflectionResponse}: at most one of its fields. */
export type ServerReflectionResponseMessageResponse =
  | { readonly case: "fileDescriptorResponse"; readonly value: FileDescriptorResponse }
  | { readonly case: "allExtensionNumbersResponse"; readonly value: ExtensionNumberResponse }
  | { readonly case: "listServicesResponse"; readonly value: ListServiceResponse }
  | { readonly case: "errorResponse"; readonly value: ErrorResponse };

/** The oneof `message_response` of {@link ServerReflectionResponseInit}: at most one of its fields. */
export type ServerReflectionResponseMessageResponseInit =
  | { readonly case: "fileDescriptorResponse"; readonly value: FileDescriptorResponseInit }
  | { readonly case: "allExtensionNumbersResponse"; readonly value: ExtensionNumberResponseInit }
  | { readonly case: "listServicesResponse"; readonly value: ListServiceResponseInit }
  | { readonly case: "errorResponse"; readonly value: ErrorResponseInit };

function mergeServerReflectionResponse(reader: Reader, message: ServerReflectionResponse): void {
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 10:
        message.validHost = reader.string();
        break;
      case 18: {
        const outerEnd = reader.enter();
        const nested = (message.originalRequest ??= createServerReflectionRequest());
        mergeServerReflectionRequest(reader, nested);
        reader.leave(outerEnd);
        break;
      }
      case 34: {
        const outerEnd = reader.enter();
        const previous = message.messageResponse;
        const value =
          previous?.case === "fileDescriptorResponse"
            ? previous.value
            : createFileDescriptorResponse();
        mergeFileDescriptorResponse(reader, value);
        message.messageResponse = { case: "fileDescriptorResponse", value };
        reader.leave(outerEnd);
        break;
      }
      case 42: {
        const outerEnd = reader.enter();
        const previous = message.messageResponse;
        const value =
          previous?.case === "allExtensionNumbersResponse"
            ? previous.value
            : createExtensionNumberResponse();
        mergeExtensionNumberResponse(reader, value);
        message.messageResponse = { case: "allExtensionNumbersResponse", value };
        reader.leave(outerEnd);
        break;
      }
      case 50: {
        const outerEnd = reader.enter();
        const previous = message.messageResponse;
        const value =
          previous?.case === "listServicesResponse" ? previous.value : createListServiceResponse();
        mergeListServiceResponse(reader, value);
        message.messageResponse = { case: "listServicesResponse", value };
        reader.leave(outerEnd);
        break;
      }
      case 58: {
        const outerEnd = reader.enter();
        const previous = message.messageResponse;
        const value = previous?.case === "errorResponse" ? previous.value : createErrorResponse();
        mergeErrorResponse(reader, value);
        message.messageResponse = { case: "errorResponse", value };
        reader.leave(outerEnd);
        break;
      }
      default:
        reader.skipUnknown(tag, tag >>> 3 <= 2 || (tag >>> 3 >= 4 && tag >>> 3 <= 7));
    }
  }
}

/**
 * Decodes `grpc.reflection.v1.ServerReflectionResponse`; bytes fields are views into `bytes`.
 *
 * @throws DecodeError if `bytes` are malformed.
 */
export function decodeServerReflectionResponse(bytes: Uint8Array): ServerReflectionResponse {
  const message = createServerReflectionResponse();
  mergeServerReflectionResponse(new Reader(bytes), message);
  return message;
}

function sizeServerReflectionResponse(
  message: ServerReflectionResponseInit,
  lengths: number[],
): number {
  let size = 0;
  const validHost = message.validHost;
  if (validHost !== undefined && validHost !== "") size += 1 + stringSize(validHost);
  const originalRequest = message.originalRequest;
  if (originalRequest !== undefined) {
    const slot = lengths.push(0) - 1;
    const nestedSize = sizeServerReflectionRequest(originalRequest, lengths);
    lengths[slot] = nestedSize;
    size += 1 + bytesSize(nestedSize);
  }
  const messageResponse = message.messageResponse;
  if (messageResponse !== undefined) {
    switch (messageResponse.case) {
      case "fileDescriptorResponse":
        {
          const slot = lengths.push(0) - 1;
          const nestedSize = sizeFileDescriptorResponse(messageResponse.value, lengths);
          lengths[slot] = nestedSize;
          size += 1 + bytesSize(nestedSize);
        }
        break;
      case "allExtensionNumbersResponse":
        {
          const slot = lengths.push(0) - 1;
          const nestedSize = sizeExtensionNumberResponse(messageResponse.value, lengths);
          lengths[slot] = nestedSize;
          size += 1 + bytesSize(nestedSize);
        }
        break;
      case "listServicesResponse":
        {
          const slot = lengths.push(0) - 1;
          const nestedSize = sizeListServiceResponse(messageResponse.value, lengths);
          lengths[slot] = nestedSize;
          size += 1 + bytesSize(nestedSize);
        }
        break;
      case "errorResponse":
        {
          const slot = lengths.push(0) - 1;
          const nestedSize = sizeErrorResponse(messageResponse.value, lengths);
          lengths[slot] = nestedSize;
          size += 1 + bytesSize(nestedSize);
        }
        break;
    }
  }
  return size;
}

function writeServerReflectionResponse(
  writer: Writer,
  message: ServerReflectionResponseInit,
): void {
  const validHost = message.validHost;
  if (validHost !== undefined && validHost !== "") {
    writer.byte(10);
    writer.string(validHost);
  }
  const originalRequest = message.originalRequest;
  if (originalRequest !== undefined) {
    writer.byte(18);
    writer.nestedLength();
    writeServerReflectionRequest(writer, originalRequest);
  }
  const messageResponse = message.messageResponse;
  if (messageResponse !== undefined) {
    switch (messageResponse.case) {
      case "fileDescriptorResponse":
        writer.byte(34);
        writer.nestedLength();
        writeFileDescriptorResponse(writer, messageResponse.value);
        break;
      case "allExtensionNumbersResponse":
        writer.byte(42);
        writer.nestedLength();
        writeExtensionNumberResponse(writer, messageResponse.value);
        break;
      case "listServicesResponse":
        writer.byte(50);
        writer.nestedLength();
        writeListServiceResponse(writer, messageResponse.value);
        break;
      case "errorResponse":
        writer.byte(58);
        writer.nestedLength();
        writeErrorResponse(writer, messageResponse.value);
        break;
    }
  }
}

/** Encodes `grpc.reflection.v1.ServerReflectionResponse`. */
export function encodeServerReflectionResponse(message: ServerReflectionResponseInit): Uint8Array {
  const lengths: number[] = [];
  const writer = new Writer(sizeServerReflectionResponse(message, lengths), lengths);
  writeServerReflectionResponse(writer, message);
  return writer.finish();
}

function createServerReflectionResponse(): ServerReflectionResponse {
  return {
    validHost: "",
    originalRequest: undefined,
    messageResponse: undefined,
  };
}

/**
 * Files, each encoded as google.protobuf.FileDescriptorProto.
 *
 * `grpc.reflection.v1.FileDescriptorResponse` as decoded: every field is there.
 */
export interface FileDescriptorResponse {
  fileDescriptorProto: Uint8Array[];
}

/** {@link FileDescriptorResponse} to encode: what is absent has its default. */
export interface FileDescriptorResponseInit {
  readonly fileDescriptorProto?: readonly Uint8Array[] | undefined;
}

function mergeFileDescriptorResponse(reader: Reader, message: FileDescriptorResponse): void {
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 10:
        message.fileDescriptorProto.push(reader.view());
        break;
      default:
        reader.skipUnknown(tag, tag >>> 3 === 1);
    }
  }
}

/**
 * Decodes `grpc.reflection.v1.FileDescriptorResponse`; bytes fields are views into `bytes`.
 *
 * @throws DecodeError if `bytes` are malformed.
 */
export function decodeFileDescriptorResponse(bytes: Uint8Array): FileDescriptorResponse {
  const message = createFileDescriptorResponse();
  mergeFileDescriptorResponse(new Reader(bytes), message);
  return message;
}

function sizeFileDescriptorResponse(
  message: FileDescriptorResponseInit,
  _lengths: number[],
): number {
  let size = 0;
  const fileDescriptorProto = message.fileDescriptorProto;
  if (fileDescriptorProto !== undefined) {
    for (const item of fileDescriptorProto) {
      size += 1 + bytesSize(item.length);
    }
  }
  return size;
}

function writeFileDescriptorResponse(writer: Writer, message: FileDescriptorResponseInit): void {
  const fileDescriptorProto = message.fileDescriptorProto;
  if (fileDescriptorProto !== undefined) {
    for (const item of fileDescriptorProto) {
      writer.byte(10);
      writer.view(item);
    }
  }
}

/** Encodes `grpc.reflection.v1.FileDescriptorResponse`. */
export function encodeFileDescriptorResponse(message: FileDescriptorResponseInit): Uint8Array {
  const writer = new Writer(sizeFileDescriptorResponse(message, noLengths));
  writeFileDescriptorResponse(writer, message);
  return writer.finish();
}

function createFileDescriptorResponse(): FileDescriptorResponse {
  return {
    fileDescriptorProto: [],
  };
}

/**
 * Numbers of extensions of a type.
 *
 * `grpc.reflection.v1.ExtensionNumberResponse` as decoded: every field is there.
 */
export interface ExtensionNumberResponse {
  baseTypeName: string;
  extensionNumber: number[];
}

/** {@link ExtensionNumberResponse} to encode: what is absent has its default. */
export interface ExtensionNumberResponseInit {
  readonly baseTypeName?: string | undefined;
  readonly extensionNumber?: readonly number[] | undefined;
}

function mergeExtensionNumberResponse(reader: Reader, message: ExtensionNumberResponse): void {
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 10:
        message.baseTypeName = reader.string();
        break;
      case 16:
        message.extensionNumber.push(reader.int32());
        break;
      case 18: {
        const outerEnd = reader.enterPacked();
        while (reader.offset < reader.end) message.extensionNumber.push(reader.int32());
        reader.leave(outerEnd);
        break;
      }
      default:
        reader.skipUnknown(tag, tag >>> 3 <= 2);
    }
  }
}

/**
 * Decodes `grpc.reflection.v1.ExtensionNumberResponse`; bytes fields are views into `bytes`.
 *
 * @throws DecodeError if `bytes` are malformed.
 */
export function decodeExtensionNumberResponse(bytes: Uint8Array): ExtensionNumberResponse {
  const message = createExtensionNumberResponse();
  mergeExtensionNumberResponse(new Reader(bytes), message);
  return message;
}

function sizeExtensionNumberResponse(
  message: ExtensionNumberResponseInit,
  lengths: number[],
): number {
  let size = 0;
  const baseTypeName = message.baseTypeName;
  if (baseTypeName !== undefined && baseTypeName !== "") size += 1 + stringSize(baseTypeName);
  const extensionNumber = message.extensionNumber;
  if (extensionNumber !== undefined && extensionNumber.length > 0) {
    let length = 0;
    for (const item of extensionNumber) length += int32Size(item);
    lengths.push(length);
    size += 1 + bytesSize(length);
  }
  return size;
}

function writeExtensionNumberResponse(writer: Writer, message: ExtensionNumberResponseInit): void {
  const baseTypeName = message.baseTypeName;
  if (baseTypeName !== undefined && baseTypeName !== "") {
    writer.byte(10);
    writer.string(baseTypeName);
  }
  const extensionNumber = message.extensionNumber;
  if (extensionNumber !== undefined && extensionNumber.length > 0) {
    writer.byte(18);
    writer.nestedLength();
    for (const item of extensionNumber) {
      writer.varint(item);
    }
  }
}

/** Encodes `grpc.reflection.v1.ExtensionNumberResponse`. */
export function encodeExtensionNumberResponse(message: ExtensionNumberResponseInit): Uint8Array {
  const lengths: number[] = [];
  const writer = new Writer(sizeExtensionNumberResponse(message, lengths), lengths);
  writeExtensionNumberResponse(writer, message);
  return writer.finish();
}

function createExtensionNumberResponse(): ExtensionNumberResponse {
  return {
    baseTypeName: "",
    extensionNumber: [],
  };
}

/**
 * All services.
 *
 * `grpc.reflection.v1.ListServiceResponse` as decoded: every field is there.
 */
export interface ListServiceResponse {
  service: ServiceResponse[];
}

/** {@link ListServiceResponse} to encode: what is absent has its default. */
export interface ListServiceResponseInit {
  readonly service?: readonly ServiceResponseInit[] | undefined;
}

function mergeListServiceResponse(reader: Reader, message: ListServiceResponse): void {
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 10: {
        const outerEnd = reader.enter();
        const nested = createServiceResponse();
        message.service.push(nested);
        mergeServiceResponse(reader, nested);
        reader.leave(outerEnd);
        break;
      }
      default:
        reader.skipUnknown(tag, tag >>> 3 === 1);
    }
  }
}

/**
 * Decodes `grpc.reflection.v1.ListServiceResponse`; bytes fields are views into `bytes`.
 *
 * @throws DecodeError if `bytes` are malformed.
 */
export function decodeListServiceResponse(bytes: Uint8Array): ListServiceResponse {
  const message = createListServiceResponse();
  mergeListServiceResponse(new Reader(bytes), message);
  return message;
}

function sizeListServiceResponse(message: ListServiceResponseInit, lengths: number[]): number {
  let size = 0;
  const service = message.service;
  if (service !== undefined) {
    for (const item of service) {
      const slot = lengths.push(0) - 1;
      const nestedSize = sizeServiceResponse(item, lengths);
      lengths[slot] = nestedSize;
      size += 1 + bytesSize(nestedSize);
    }
  }
  return size;
}

function writeListServiceResponse(writer: Writer, message: ListServiceResponseInit): void {
  const service = message.service;
  if (service !== undefined) {
    for (const item of service) {
      writer.byte(10);
      writer.nestedLength();
      writeServiceResponse(writer, item);
    }
  }
}

/** Encodes `grpc.reflection.v1.ListServiceResponse`. */
export function encodeListServiceResponse(message: ListServiceResponseInit): Uint8Array {
  const lengths: number[] = [];
  const writer = new Writer(sizeListServiceResponse(message, lengths), lengths);
  writeListServiceResponse(writer, message);
  return writer.finish();
}

function createListServiceResponse(): ListServiceResponse {
  return {
    service: [],
  };
}

/**
 * One service by its full name.
 *
 * `grpc.reflection.v1.ServiceResponse` as decoded: every field is there.
 */
export interface ServiceResponse {
  name: string;
}

/** {@link ServiceResponse} to encode: what is absent has its default. */
export interface ServiceResponseInit {
  readonly name?: string | undefined;
}

function mergeServiceResponse(reader: Reader, message: ServiceResponse): void {
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 10:
        message.name = reader.string();
        break;
      default:
        reader.skipUnknown(tag, tag >>> 3 === 1);
    }
  }
}

/**
 * Decodes `grpc.reflection.v1.ServiceResponse`; bytes fields are views into `bytes`.
 *
 * @throws DecodeError if `bytes` are malformed.
 */
export function decodeServiceResponse(bytes: Uint8Array): ServiceResponse {
  const message = createServiceResponse();
  mergeServiceResponse(new Reader(bytes), message);
  return message;
}

function sizeServiceResponse(message: ServiceResponseInit, _lengths: number[]): number {
  let size = 0;
  const name = message.name;
  if (name !== undefined && name !== "") size += 1 + stringSize(name);
  return size;
}

function writeServiceResponse(writer: Writer, message: ServiceResponseInit): void {
  const name = message.name;
  if (name !== undefined && name !== "") {
    writer.byte(10);
    writer.string(name);
  }
}

/** Encodes `grpc.reflection.v1.ServiceResponse`. */
export function encodeServiceResponse(message: ServiceResponseInit): Uint8Array {
  const writer = new Writer(sizeServiceResponse(message, noLengths));
  writeServiceResponse(writer, message);
  return writer.finish();
}

function createServiceResponse(): ServiceResponse {
  return {
    name: "",
  };
}

/**
 * Why there is no answer, with a gRPC status code.
 *
 * `grpc.reflection.v1.ErrorResponse` as decoded: every field is there.
 */
export interface ErrorResponse {
  errorCode: number;
  errorMessage: string;
}

/** {@link ErrorResponse} to encode: what is absent has its default. */
export interface ErrorResponseInit {
  readonly errorCode?: number | undefined;
  readonly errorMessage?: string | undefined;
}

function mergeErrorResponse(reader: Reader, message: ErrorResponse): void {
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 8:
        message.errorCode = reader.int32();
        break;
      case 18:
        message.errorMessage = reader.string();
        break;
      default:
        reader.skipUnknown(tag, tag >>> 3 <= 2);
    }
  }
}

/**
 * Decodes `grpc.reflection.v1.ErrorResponse`; bytes fields are views into `bytes`.
 *
 * @throws DecodeError if `bytes` are malformed.
 */
export function decodeErrorResponse(bytes: Uint8Array): ErrorResponse {
  const message = createErrorResponse();
  mergeErrorResponse(new Reader(bytes), message);
  return message;
}

function sizeErrorResponse(message: ErrorResponseInit, _lengths: number[]): number {
  let size = 0;
  const errorCode = message.errorCode;
  if (errorCode !== undefined && errorCode !== 0) size += 1 + int32Size(errorCode);
  const errorMessage = message.errorMessage;
  if (errorMessage !== undefined && errorMessage !== "") size += 1 + stringSize(errorMessage);
  return size;
}

function writeErrorResponse(writer: Writer, message: ErrorResponseInit): void {
  const errorCode = message.errorCode;
  if (errorCode !== undefined && errorCode !== 0) {
    writer.byte(8);
    writer.varint(errorCode);
  }
  const errorMessage = message.errorMessage;
  if (errorMessage !== undefined && errorMessage !== "") {
    writer.byte(18);
    writer.string(errorMessage);
  }
}

/** Encodes `grpc.reflection.v1.ErrorResponse`. */
export function encodeErrorResponse(message: ErrorResponseInit): Uint8Array {
  const writer = new Writer(sizeErrorResponse(message, noLengths));
  writeErrorResponse(writer, message);
  return writer.finish();
}

function createErrorResponse(): ErrorResponse {
  return {
    errorCode: 0,
    errorMessage: "",
  };
}
