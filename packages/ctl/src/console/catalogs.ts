import type { Client } from "@quorate/client";
import { credentialsOf, HttpError } from "@quorate/http";
import { within } from "@quorate/platform";
import {
  Catalog,
  type CatalogOptions,
  defaultCatalogRoot,
  foreignFormats,
} from "@quorate/registry";
import { mayRead, type Visitor } from "./visitor.ts";

interface Kept {
  readonly token: string | undefined;
  readonly catalog: Catalog;
  readonly started: Promise<void>;
  readonly timer: NodeJS.Timeout;
}

const idleMillis = 600_000;
const readMillis = 20_000;
const maxKept = 8;

/** The catalog in memory for each user who looks at it, followed with that user's token. */
export class Catalogs implements Disposable {
  readonly #own: Client;
  /** By token and by what may be read; the one that was used last is the last. */
  readonly #kept = new Map<string, Kept>();

  constructor(own: Client) {
    this.#own = own;
  }

  /** Whether a user has a catalog in memory, or one is being read. */
  isKept({ request }: Visitor): boolean {
    const credentials = credentialsOf(request);
    const token = credentials?.kind === "token" ? credentials.token : undefined;
    return [...this.#kept.values()].some((each) => each.token === token);
  }

  /** @throws {@link HttpError} 403 unless the user may read the catalog or the registry now. */
  async of({ client, request }: Visitor): Promise<Catalog> {
    const [root, registry] = [defaultCatalogRoot, foreignFormats.registry];
    const [hasRoot, hasRegistry] = await Promise.all(
      [root, registry].map((each) => mayRead(client, each)),
    );
    if (!hasRoot && !hasRegistry)
      throw new HttpError(403, `To see services, a user needs the permission to read ${root}`);
    const credentials = credentialsOf(request);
    if (credentials?.kind === "password")
      throw new HttpError(400, "Services need a token, which /console/api/sign-in gives");
    const key = [hasRoot, hasRegistry, credentials?.token].join();
    // In place of what may not be read stands a prefix without keys.
    const options = {
      root: hasRoot ? root : `${registry}/none/`,
      registryRoot: hasRegistry ? registry : `${root}/none/`,
    };
    const kept = this.#kept.get(key) ?? this.#follow(key, credentials?.token, options);
    this.#kept.delete(key);
    this.#kept.set(key, kept);
    kept.timer.refresh();
    for (const oldest of [...this.#kept.keys()].slice(0, -maxKept)) this.#drop(oldest);
    await within(client.runtime.timers, readMillis, kept.started);
    if (kept.catalog.ageMillis === Infinity)
      throw new HttpError(503, "Cannot read the services: the store does not respond");
    return kept.catalog;
  }

  [Symbol.dispose](): void {
    for (const key of this.#kept.keys()) this.#drop(key);
  }

  #follow(key: string, token: string | undefined, options: CatalogOptions): Kept {
    const catalog = new Catalog(this.#own.withToken(token), options);
    const timer = setTimeout(() => this.#drop(key), idleMillis);
    return { token, catalog, started: catalog.start(), timer };
  }

  #drop(key: string): void {
    const kept = this.#kept.get(key);
    this.#kept.delete(key);
    clearTimeout(kept?.timer);
    kept?.catalog.close();
    kept?.catalog.client.close();
  }
}
