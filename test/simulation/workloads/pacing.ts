/** What workloads share: waiting on virtual time, and telling trouble from broken promises. */
import { setMaxListeners } from "node:events";

import { EtcdError, type Client } from "@quorate/client";
import type { Timers } from "@quorate/platform";
import type { CallWindow } from "../history/lease-history.ts";
import type { ClientMachine } from "../world/client-machine.ts";

/** Codes that a client may see while members fail, and that say nothing about its request. */
const troubleCodes: ReadonlySet<string> = new Set([
  "unavailable",
  "deadline-exceeded",
  "cancelled",
  "resource-exhausted",
  "transport-failure",
  "no-leader",
  "not-leader",
  "leader-changed",
  "stopped",
  "timeout",
  "timeout-leader-failure",
  "timeout-connection-lost",
  "timeout-applied-index",
  "server-deadline-exceeded",
  "request-cancelled",
  "caller-cancelled",
  "proposal-dropped",
  "too-many-requests",
  "not-primary-lessor",
  "not-supported-for-learner",
  "no-space",
]);

/** Waits; ends early, without a word, when the signal aborts. */
export function pause(timers: Timers, millis: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted === true) return Promise.resolve();
  // Everybody who waits listens to the one signal of the run; that is no leak.
  if (signal !== undefined) setMaxListeners(0, signal);
  return new Promise((resolve) => {
    const done = (): void => {
      timer.cancel();
      signal?.removeEventListener("abort", done);
      resolve();
    };
    const timer = timers.setTimer(millis, done);
    signal?.addEventListener("abort", done, { once: true });
  });
}

/** Aborts with a signal, or after a time. */
export function limitTime(timers: Timers, millis: number, signal: AbortSignal): AbortSignal {
  const controller = new AbortController();
  setMaxListeners(0, controller.signal);
  void pause(timers, millis, signal).then(() => controller.abort(new Error("long enough")));
  return controller.signal;
}

/** A call's answer, or the error that is no broken promise. */
export type Attempt<Answer> =
  | { readonly kind: "done"; readonly answer: Answer }
  | { readonly kind: "failed"; readonly error: EtcdError };

/**
 * Makes a call.
 *
 * @param expected - Codes that this call may also end with.
 * @throws every other error: a client must never see it.
 */
export async function attempt<Answer>(
  call: () => Promise<Answer>,
  expected: readonly string[] = [],
): Promise<Attempt<Answer>> {
  try {
    return { kind: "done", answer: await call() };
  } catch (error) {
    if (error instanceof EtcdError && (isTrouble(error) || expected.includes(error.code))) {
      return { kind: "failed", error };
    }
    throw error;
  }
}

/** A call's body without its window. */
type Body<Call> = Call extends unknown ? Omit<Call, keyof CallWindow> : never;

/** Makes a call and notes it with its window; false when there was no answer. */
export type RecordCall<Call extends CallWindow> = <Answer>(
  call: () => Promise<Answer>,
  /** What is noted; undefined for nothing. */
  note: (result: Attempt<Answer>) => Body<Call> | undefined,
  /** Error codes that the call may also end with. */
  expected?: readonly string[],
) => Promise<boolean>;

/** Makes what notes calls in a list. */
export function recordIn<Call extends CallWindow>(
  calls: (CallWindow & Body<Call>)[],
  nowMillis: () => number,
): RecordCall<Call> {
  return async (call, note, expected) => {
    const sentMillis = nowMillis();
    const result = await attempt(call, expected);
    const body = note(result);
    if (body !== undefined) calls.push({ ...body, sentMillis, answeredMillis: nowMillis() });
    return result.kind === "done";
  };
}

/** Whether an error only says that the store, or the way to it, was not well. */
export function isTrouble(error: unknown): boolean {
  return error instanceof EtcdError && (error.isTransient || troubleCodes.has(error.code));
}

/**
 * Repeats a call until it succeeds; undefined when the time is over.
 *
 * @param expected - As for {@link attempt}.
 */
export async function untilDone<Answer>(
  timers: Timers,
  call: () => Promise<Answer>,
  untilMillis: number,
  nowMillis: () => number,
  expected?: readonly string[],
): Promise<Answer | undefined> {
  for (;;) {
    const result = await attempt(call, expected);
    if (result.kind === "done") return result.answer;
    if (nowMillis() >= untilMillis) return undefined;
    await pause(timers, 100);
  }
}

/** What one endpoint costs: a call's deadline, or the keepalive of a connection gone silent. */
const endpointMillis = 5_000;

/**
 * Longest time until a client is served by a store that serves: any connection that it has may be
 * silent, with those to members that are gone, and it finds out about one after the other.
 */
export function servedMillis({ endpoints }: Client): number {
  return endpointMillis * (endpoints.length + 2);
}

/** Repeats a call once all is well. @throws when it fails for {@link servedMillis} */
export async function untilServed<Answer>(
  what: string,
  { client, timers }: ClientMachine,
  call: () => Promise<Answer>,
  nowMillis: () => number,
  expected?: readonly string[],
): Promise<Answer> {
  const millis = servedMillis(client);
  const answer = await untilDone(timers, call, nowMillis() + millis, nowMillis, expected);
  if (answer === undefined) throw new Error(`no ${what} within ${millis} ms after healing`);
  return answer;
}

/** Bytes as a text that holds each of them: what histories are written in. */
export function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
}

/** The inverse of {@link latin1}. */
export function fromLatin1(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, "latin1"));
}
