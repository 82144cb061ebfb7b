import { type HistoryResponse, services } from "@quorate/api";
import { codeOf } from "@quorate/platform";

import { CallError, type Channel, type ChannelCall } from "../endpoints/channel.ts";
import { classifyError, toError } from "../calls/classify-error.ts";
import type { AuthOptions } from "./credentials.ts";
import { maxDialMillis } from "../endpoints/endpoint.ts";
import { EtcdError, ServerError } from "../errors.ts";
import type { StoreState } from "./known-store.ts";
import type { CallableMethod } from "../calls/method-safety.ts";
import { statusCode } from "../calls/status-code.ts";

const { auth, kv } = services;
/**
 * etcd holds a call until its log has reached the index in the token, which a new store may never
 * do.
 */
const formerTokenMillis = 1_000;

/** How a {@link Probe} reaches a server, and signs in. @internal */
export interface ProbeOptions {
  readonly endpoint: string;
  readonly channel: Channel;
  readonly token: string | undefined;
  readonly login: AuthOptions | undefined;
  readonly requireLeader: boolean;
  /** Told of each response, so that a long check does not make the connection look dead. */
  readonly onHeard: (() => void) | undefined;
  /** Gets the calls while they are open, so that closing the client ends them. */
  readonly calls: Set<ChannelCall>;
}

/**
 * Queries the server behind one connection, which may belong to any cluster. It never fails over.
 * @internal
 */
export class Probe {
  readonly #options: ProbeOptions;
  #token: string | undefined;

  constructor(options: ProbeOptions) {
    this.#options = options;
    this.#token = options.token;
  }

  /**
   * The server's cluster and revision. Every user may run an empty transaction, and Quorate tells
   * anybody whether it has users. Only etcd requires an unknown client to sign in.
   */
  async identify(): Promise<StoreState | undefined> {
    const orElse =
      <Response>(next: () => Promise<Response>) =>
      (error: unknown): Promise<Response> =>
        error instanceof EtcdError && error.isTransient ? Promise.reject(error) : next();
    const status = () => this.#send(auth.authStatus, {}, undefined);
    const { header } = await this.#send(kv.txn, {}, this.#token)
      // A member that has restarted without a quorum serves no keys, but it does serve the catalog.
      .catch((error: unknown) =>
        codeOf(error) === "no-leader" && !this.#options.requireLeader
          ? status()
          : orElse(status)(error),
      )
      .catch(orElse(() => this.ask(kv.txn, {})));
    return header;
  }

  /**
   * The server's report of its history, if any.
   * @param isConfirmed - Whether a quorum must confirm it.
   */
  history(isConfirmed: boolean = false): Promise<HistoryResponse | undefined> {
    return ifStated(this.#send(services.history.get, { isConfirmed }, undefined));
  }

  /** Makes a call that changes nothing, and signs in if this server does not know the token. */
  async ask<Request, Response>(
    method: CallableMethod<Request, Response>,
    request: Request,
  ): Promise<Response> {
    try {
      return await this.#send(method, request, this.#token);
    } catch (error) {
      const { login } = this.#options;
      if (login === undefined || !isAboutToken(error)) throw error;
      const signIn = { name: login.user, password: login.password };
      // etcd 3.4 looks at a former token even when it has no users.
      this.#token = await this.#send(auth.authenticate, signIn, undefined).then(
        ({ token }) => token,
        (refusal: unknown) => {
          if (codeOf(refusal) === "auth-not-enabled") return undefined;
          throw refusal;
        },
      );
      return await this.#send(method, request, this.#token);
    }
  }

  async #send<Request, Response>(
    method: CallableMethod<Request, Response>,
    request: Request,
    token: string | undefined,
  ): Promise<Response> {
    const { path, encodeRequest, decodeResponse } = method;
    const isFormerToken = token !== undefined && token === this.#options.token;
    const { endpoint, channel, requireLeader, calls } = this.#options;
    const headers = new Map(token === undefined ? [] : [["token", token]]);
    if (requireLeader) headers.set("hasleader", "true");
    const settings = { headers, deadlineMillis: isFormerToken ? formerTokenMillis : maxDialMillis };
    const { promise, resolve } = Promise.withResolvers<CallError | Uint8Array>();
    const call = channel.unary(path, encodeRequest(request), settings, resolve);
    calls.add(call);
    const outcome = await promise;
    calls.delete(call);
    if (!(outcome instanceof CallError)) {
      this.#options.onHeard?.();
      return decodeResponse(outcome);
    }
    const { grpcCode, details } = outcome;
    if (isFormerToken && grpcCode === statusCode.deadlineExceeded)
      return await this.#send(method, request, (this.#token = undefined));
    const error = toError({ grpcCode, details, method: path, safety: "read", endpoint });
    if (error instanceof ServerError) this.#options.onHeard?.();
    if (isAboutToken(error) && token === this.#token) this.#token = undefined;
    throw error;
  }
}

/**
 * The result of a method of Quorate's own; undefined if the server lacks it, like etcd and older
 * members.
 * @internal
 */
export function ifStated<Response>(call: Promise<Response>): Promise<Response | undefined> {
  return call.catch((error: unknown) => {
    if (error instanceof EtcdError && error.code === "unimplemented") return undefined;
    throw error;
  });
}

function isAboutToken(error: unknown): boolean {
  if (!(error instanceof ServerError)) return false;
  const { grpcCode, message: details, method, endpoint } = error;
  const { retry } = classifyError({ grpcCode, details, method, endpoint, safety: "read" });
  return retry === "refresh-token";
}
