/** Keeps the credentials of SigV4 and OAuth 2, and renews them. */
import { onAbort } from "@quorate/platform";
import { abortErrorOf } from "./failure.ts";
import type { Credential, Message, Reach } from "./reach.ts";

/** What signs one request in. */
export interface Proof {
  readonly headers: Readonly<Record<string, string>>;
  /** Masks the credentials in a text from the server. */
  readonly mask: (text: string) => string;
  /** Takes the response's status. Credentials that the server refuses are replaced. */
  readonly onStatus: (status: number) => void;
}

/** The credentials by their settings, so that all connections to a server share them. */
const renewals = new WeakMap<object, Renewal>();

/**
 * Signs a request in; undefined if the settings have neither SigV4 nor OAuth 2.
 *
 * @param now - Unix time in milliseconds.
 * @throws Error without secrets if there are no credentials, or the signal aborts.
 */
export async function signIn(
  reach: Reach,
  message: Message,
  signal: AbortSignal | undefined,
  now: () => number = Date.now,
): Promise<Proof | undefined> {
  const { sigv4, oauth2 } = reach;
  const settings = sigv4 ?? oauth2;
  if (settings === undefined) return undefined;
  const obtain = async (limit: AbortSignal): Promise<Credential> =>
    "region" in settings
      ? await (await import("./sigv4.ts")).obtainKeys(settings, reach, limit)
      : await (await import("./oauth2.ts")).obtainToken(settings, reach, limit);
  const renewal = renewals.get(settings) ?? new Renewal(obtain, now);
  renewals.set(settings, renewal);
  const credential = await until(signal, renewal.current());
  return {
    headers: await credential.headersFor(message, now()),
    mask: (text) => credential.secrets.reduce((rest, each) => rest.replaceAll(each, "xxxxx"), text),
    onStatus: (status) => {
      if (status === 401 || status === 403) renewal.onRefused(credential);
    },
  };
}

/**
 * One credential at a time. Its successor is obtained in the background after half of its life, so
 * requests neither wait for the issuer nor notice a short outage of it.
 */
class Renewal {
  readonly #obtain: (limit: AbortSignal) => Promise<Credential>;
  readonly #now: () => number;
  #held: Credential | undefined;
  #pending: Promise<Credential> | undefined;
  #askedMillis = 0;
  #endMillis = 0;

  constructor(obtain: (limit: AbortSignal) => Promise<Credential>, now: () => number) {
    this.#obtain = obtain;
    this.#now = now;
  }

  async current(): Promise<Credential> {
    const now = this.#now();
    if (this.#held === undefined || now >= this.#endMillis) return await this.#renew();
    // A failure is reported once the credential has ended.
    if (now >= (this.#askedMillis + this.#endMillis) / 2) this.#renew().catch(() => undefined);
    return this.#held;
  }

  onRefused(credential: Credential): void {
    if (credential !== this.#held) return;
    this.#endMillis = Math.min(this.#endMillis, this.#askedMillis + refusedLifeMillis);
  }

  #renew(): Promise<Credential> {
    this.#pending ??= this.#ask().finally(() => (this.#pending = undefined));
    return this.#pending;
  }

  async #ask(): Promise<Credential> {
    this.#askedMillis = this.#now();
    const limit = AbortSignal.timeout(obtainMillis);
    this.#held = await until(limit, this.#obtain(limit)).catch((error: unknown) => {
      if (!limit.aborted) throw error;
      throw new Error(`the issuer of its credentials has not responded within ${obtainMillis} ms`);
    });
    // The margin is for the way to the server.
    this.#endMillis = this.#askedMillis + this.#held.lifeMillis * 0.9;
    return this.#held;
  }
}

function until<Value>(signal: AbortSignal | undefined, promise: Promise<Value>): Promise<Value> {
  if (signal === undefined) return promise;
  return new Promise((resolve, reject) => {
    const giveUp = (): void => reject(abortErrorOf(signal));
    if (signal.aborted) giveUp();
    promise.finally(onAbort(signal, giveUp)).then(resolve, reject);
  });
}

const obtainMillis = 20_000;
/** A server that refuses every credential must not cost a new one for each request. */
const refusedLifeMillis = 10_000;
