import type { Client } from "@quorate/client";
import { defaultKvRoot, type Lock, Locks } from "@quorate/consul-api";
import { credentialsOf, HttpError } from "@quorate/http";
import { within } from "@quorate/platform";
import { maxCached, readMillis } from "./catalogs.ts";
import { RecentlyUsed } from "./recently-used.ts";
import { mayRead, rangeOf, readableParts, type Span, spanBelow, type Visitor } from "./visitor.ts";

/** The prefix of Consul's keys in the store. */
export const consulPrefix = `${defaultKvRoot}kv/`;

/** Consul's locks in memory for each signed-in user, kept current by watches with that user's token. */
export class ConsulLocks implements Disposable {
  readonly #own: Client;
  readonly #cache = new RecentlyUsed<{ readonly locks: Locks } & Disposable>(maxCached);

  constructor(own: Client) {
    this.#own = own;
  }

  /** The locks that a visitor may see now. @param spans - Undefined if all is readable. */
  async of(visitor: Visitor, spans: readonly Span[] | undefined): Promise<readonly Lock[]> {
    const { client, request } = visitor;
    if (spans !== undefined && !(await mayRead(client, `${defaultKvRoot}sessions/`))) return [];
    const ranges = readableParts(spanBelow(Buffer.from(consulPrefix)), spans).map(rangeOf);
    const credentials = credentialsOf(request);
    if (credentials?.kind === "password") {
      using locks = new Locks(client, ranges);
      return await locks.read(client);
    }
    const { locks } = this.#cache.use(JSON.stringify([credentials?.token, ranges]), () => {
      const follower = this.#own.withToken(credentials?.token);
      const made = new Locks(follower, ranges);
      return {
        locks: made,
        [Symbol.dispose]() {
          made[Symbol.dispose]();
          follower.close();
        },
      };
    });
    const found = await within(client.runtime.timers, readMillis, locks.read(client));
    if (found === undefined)
      throw new HttpError(503, "Cannot show Consul's locks yet: its keys are still being read");
    return found;
  }

  [Symbol.dispose](): void {
    this.#cache[Symbol.dispose]();
  }
}
