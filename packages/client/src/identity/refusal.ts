/**
 * Explains errors that a retry cannot fix, by naming the missing permission and the command that
 * grants it.
 */
import { X509Certificate } from "node:crypto";
import { messageOf } from "@quorate/platform";

import { toText } from "../bytes.ts";
import { tlsFailureOf } from "../endpoints/connect-failure.ts";
import { EtcdError, ServerError } from "../errors.ts";
import type { Runtime } from "../runtime.ts";
import type { Transport } from "../calls/transport.ts";

/** The parts of a `Client` that identify its user. */
interface Client {
  readonly runtime: Runtime;
  readonly wire: { readonly transport: Transport; readonly namespace: Uint8Array };
}

/** The permission that a job needs. @internal */
export interface Need {
  /** The job, as in `Cannot take the lock "a"`. */
  readonly doing: string;
  readonly access: "read" | "write";
  readonly prefixes: readonly string[];
  /**
   * The arguments of `quoratectl app add` that grant exactly these prefixes, if there is such a
   * flag.
   */
  readonly flag?: readonly string[] | undefined;
}

/** A first read that keeps failing is reported after this time, even without a logger. */
const silenceMillis = 10_000;

/**
 * Whether the store refuses the client's user, or TLS fails because of the client's settings.
 * @internal
 */
export function isRefusal(error: unknown): boolean {
  const codes = ["permission-denied", "user-empty", "authentication-failed", "no-password-user"];
  return error instanceof ServerError
    ? codes.includes(error.code)
    : tlsFailureOf(error) !== undefined;
}

/**
 * Gives an authentication or permission error a helpful message, and keeps its code. Other errors
 * are returned unchanged.
 * @internal
 */
export function explainRefusal(error: unknown, client: Client, need: Need): unknown {
  if (!(error instanceof ServerError) || !isRefusal(error)) return error;
  // Replace the single call's explanation: a recipe knows better which permission is needed.
  if (error.cause instanceof ServerError) return explainRefusal(error.cause, client, need);
  const user = userOf(client);
  const namespace = toText(client.wire.namespace);
  const prefixes = need.prefixes.map((prefix) => namespace + prefix);
  const flags =
    (namespace === "" ? need.flag : undefined) ??
    prefixes.flatMap((prefix) => [`--${need.access}`, prefix]);
  const command = ["quoratectl", "app", "add", user ?? "NAME", ...flags].map(shellWord).join(" ");
  const who = user === undefined ? "this user" : `the user ${JSON.stringify(user)}`;
  const keys = prefixes.map((prefix) => JSON.stringify(prefix)).join(" and ");
  const advice = {
    "permission-denied": `${who} may not ${need.access} the keys below ${keys}. As root, run: ${command}`,
    "user-empty": `the store has users, and this client has no credentials. As root, run: ${command}`,
  }[String(error.code)];
  const message = `Cannot ${need.doing} (${error.message}): ${advice ?? `check the credentials of ${who}`}`;
  return Object.assign(new ServerError(error.code, message, error), { cause: error });
}

/**
 * The permission that a request needs: the keys of its operations, each up to its last slash.
 * @internal
 */
export function needOf(request: unknown, isWrite: boolean, namespaceLength: number): Need {
  const keysOf = (value: unknown): readonly string[] =>
    Object.entries(Object(value)).flatMap(([name, each]) => {
      if (each instanceof Uint8Array)
        return name === "key" ? toText(each.subarray(namespaceLength)) : [];
      return typeof each === "object" && name !== "compare" ? keysOf(each) : [];
    });
  const prefixes = new Set(keysOf(request).map((key) => /^.+\//s.exec(key)?.[0] ?? key));
  const access = isWrite ? "write" : "read";
  return { doing: access, access, prefixes: [...prefixes] };
}

/** The wait for the first read of something that is followed in the background. @internal */
export class FirstRead {
  readonly #client: Client;
  readonly #need: Need;
  readonly #outcome = Promise.withResolvers<void>();
  /** When to warn of failures, on the monotonic clock. */
  #warnMillis: number;

  constructor(client: Client, need: Need) {
    this.#client = client;
    this.#need = need;
    this.#warnMillis = client.runtime.clock.monotonicMillis() + silenceMillis;
    // Avoid an unhandled rejection if nobody awaits the promise.
    this.promise.catch(() => undefined);
  }

  /** Rejects if the store refuses the read. */
  get promise(): Promise<void> {
    return this.#outcome.promise;
  }

  succeed(): void {
    this.#warnMillis = Infinity;
    this.#outcome.resolve();
  }

  fail(error: unknown): void {
    const { clock, logger } = this.#client.runtime;
    if (isRefusal(error)) this.#outcome.reject(explainRefusal(error, this.#client, this.#need));
    else if (error instanceof EtcdError && clock.monotonicMillis() < this.#warnMillis) return;
    else if (this.#warnMillis < Infinity && logger === undefined)
      process.emitWarning(`Cannot ${this.#need.doing} so far: ${messageOf(error)}`, "Quorate");
    this.#warnMillis = Infinity;
  }
}

function userOf(client: Client): string | undefined {
  const { auth, tls } = client.wire.transport.options;
  if (auth !== undefined || tls?.cert === undefined) return auth?.user;
  return /^CN=(.+)$/m.exec(new X509Certificate(tls.cert).subject)?.[1];
}

function shellWord(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}
