/** A fetched token; undefined if authentication is disabled. @internal */
export interface Login {
  readonly token: string | undefined;
}

/**
 * The token of the client's user, fetched when first needed and again when a server rejects it.
 *
 * Calls that need a token while it is being fetched share the request. A server with authentication
 * disabled has no tokens. Calls then carry none, until one is refused.
 * @internal
 */
export class TokenSource {
  readonly #fetch: () => Promise<string | undefined>;
  #token: Promise<string | undefined> | undefined;
  #known: Login | undefined;

  /** @param fetch - Authenticates; resolves to undefined if authentication is disabled. */
  constructor(fetch: () => Promise<string | undefined>) {
    this.#fetch = fetch;
  }

  /** The token, if it needs no wait. */
  get known(): Login | undefined {
    return this.#known;
  }

  /** The token to send now. A failed fetch is not cached. */
  current(): Promise<string | undefined> {
    if (this.#token !== undefined) return this.#token;
    const token = this.#fetch();
    this.#token = token;
    token.then(
      (fetched) => {
        if (this.#token === token) this.#known = { token: fetched };
      },
      () => {
        if (this.#token === token) this.#token = undefined;
      },
    );
    return token;
  }

  /** Forgets a rejected token, unless another call has already replaced it or is doing so. */
  invalidate(refused: string | undefined): void {
    if (this.#known === undefined || this.#known.token !== refused) return;
    this.#token = undefined;
    this.#known = undefined;
  }
}
