/** Admits the store's users, and gives each request a client that acts as its user. */
import type { IncomingMessage } from "node:http";
import type { Client } from "@quorate/client";
import { type Access, credentialsOf, storeUser } from "@quorate/http";
import { browserOf } from "./audited-client.ts";
import { RecentlyUsed } from "./recently-used.ts";
import type { Visitor } from "./visitor.ts";

/** A browser reaches a member from up to six ports, and the audit log tells them apart. */
const maxConnections = 32;

/**
 * The access rule that admits the store's users. It needs no quorum, so that a broken cluster can
 * be inspected.
 *
 * The reads of one browser with one token share a connection, which costs more than their calls.
 * The store still checks the token at every call.
 */
export class Visitors implements Access<Visitor>, Disposable {
  readonly name = "store user";
  readonly #own: Client;
  readonly #connectFor: ((request: IncomingMessage) => Client) | undefined;
  readonly #shared = new RecentlyUsed<Connection>(maxConnections);

  constructor(own: Client, connectFor?: (request: IncomingMessage) => Client) {
    this.#own = own;
    this.#connectFor = connectFor;
  }

  async admit(
    request: IncomingMessage,
    serve: (visitor: Visitor) => Promise<void> | void,
  ): Promise<void> {
    const credentials = credentialsOf(request);
    const connect = (): Connection => new Connection(this.#own, this.#connectFor?.(request));
    if (request.method !== "GET" || credentials?.kind === "password") {
      using alone = connect();
      return await alone.admit(request, serve);
    }
    const key = JSON.stringify([browserOf(request), credentials?.token]);
    const shared = this.#shared.use(key, connect);
    try {
      await shared.admit(request, serve);
    } catch (error) {
      // The token may be invalid, or the connection broken.
      if (this.#shared.peek(key) === shared) this.#shared.drop(key);
      throw error;
    }
  }

  [Symbol.dispose](): void {
    this.#shared[Symbol.dispose]();
  }
}

/** What {@link storeUser} gets in place of a client, since it closes that after one request. */
interface Loan extends Pick<Client, "auth" | "hasCertificate" | "close"> {
  readonly client: Client;
  withToken(token: string | undefined): Loan;
}

/** The clients for some requests. Once disposed of, it closes them when the last request ends. */
class Connection implements Disposable {
  readonly #base: Client;
  readonly #forBrowser: Client | undefined;
  readonly #byToken = new Map<string | undefined, Client>();
  /** The open requests, and the owner. */
  #holders = 1;

  /** @param forBrowser - Replaces `own`, and is closed with the connection. */
  constructor(own: Client, forBrowser: Client | undefined) {
    this.#base = forBrowser ?? own;
    this.#forBrowser = forBrowser;
  }

  async admit(
    request: IncomingMessage,
    serve: (visitor: Visitor) => Promise<void> | void,
  ): Promise<void> {
    const users = storeUser(this.#lend(this.#base), ({ client }) => client.maintenance.status({}));
    this.#holders += 1;
    try {
      await users.admit(request, ({ client }) => serve({ client, request }));
    } finally {
      this.#release();
    }
  }

  [Symbol.dispose](): void {
    this.#release();
  }

  #lend(client: Client): Loan {
    const { auth, hasCertificate } = client;
    const withToken = (token: string | undefined): Loan =>
      this.#lend(this.#byToken.getOrInsertComputed(token, () => client.withToken(token)));
    return { client, auth, hasCertificate, withToken, close: () => undefined };
  }

  #release(): void {
    this.#holders -= 1;
    if (this.#holders > 0) return;
    for (const client of this.#byToken.values()) client.close();
    this.#forBrowser?.close();
  }
}
