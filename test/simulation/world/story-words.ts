/**
 * Words for what members and clients say to each other: a kind, and the fields that say something.
 */
import { services, type Method } from "@quorate/api";
import type { Entry } from "@quorate/raft";
import { FrameKind } from "@quorate/server";
import { decodeBatch, decodeRequest, PutCommand } from "@quorate/state-machine";
import { messagesOf } from "../checkers/raft-frames.ts";

/** What a frame says; undefined for what only keeps a leadership alive. */
export function wordsOfFrame(kind: number, payload: Uint8Array): string | undefined {
  if (kind !== FrameKind.raft) {
    const name = Object.entries(FrameKind).find(([, each]) => each === kind)?.[0] ?? "frame";
    return `${name}, ${payload.length} bytes`;
  }
  const told = messagesOf(kind, payload).filter((message) => {
    return (
      !message.kind.startsWith("heartbeat") || ("readRound" in message && message.readRound > 0)
    );
  });
  return told.length === 0 ? undefined : told.map((message) => wordsOf(message)).join("; ");
}

/** What an entry does when it is applied. */
export function wordsOfEntry({ kind, data }: Entry): string {
  if (data.length === 0) return "the first of its term";
  if (kind === "configuration") return "a change of members";
  const requests = decodeBatch(data).map((request) => {
    const { kind: name, message } = decodeRequest(request.kind, request.bytes);
    const isPut = message instanceof PutCommand;
    return `${name} ${wordsOf(isPut ? services.kv.put.decodeRequest(message.bytes) : message)}`;
  });
  return requests.join("; ");
}

type AnyMethod = Method<"unary" | "server-stream" | "bidi-stream", unknown, never, unknown, never>;

const methods: ReadonlyMap<string, AnyMethod> = new Map(
  Object.values(services).flatMap((service) =>
    Object.values(service).map((method: AnyMethod) => [method.path, method] as const),
  ),
);

/** A call: its method and what it asks for. */
export function wordsOfRequest(path: string, bytes: Uint8Array): string {
  return `${nameOf(path)} ${wordsOf(methods.get(path)?.decodeRequest(bytes))}`;
}

/** What was answered to a call. */
export function wordsOfResponse(path: string, bytes: Uint8Array): string {
  return `${nameOf(path)} ${wordsOf(methods.get(path)?.decodeResponse(bytes))}`;
}

/** The name of a method. */
export function nameOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

/** Longest text that is told in full. */
const textMax = 200;

/** A value without what is empty in it, as `{key:a,modRevision:7}`. */
export function wordsOf(value: unknown): string {
  const text = JSON.stringify(value, (_, field: unknown) => {
    if (field instanceof Uint8Array) return Buffer.from(field).toString("latin1") || undefined;
    if (typeof field === "bigint") return field === 0n ? undefined : field.toString();
    const isEmpty = field === "" || field === 0 || field === false || field === null;
    return isEmpty || (Array.isArray(field) && field.length === 0) ? undefined : field;
  });
  const words = text.replaceAll('"', "").replaceAll(/[^ -~]|\\u[0-9a-f]{4}/g, ".");
  return words.length > textMax ? `${words.slice(0, textMax)}…` : words;
}
