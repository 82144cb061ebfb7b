import type { Client } from "@quorate/client";
import { credentialsOf, HttpError } from "@quorate/http";
import { within } from "@quorate/platform";
import { Catalog, defaultCatalogRoot, foreignFormats } from "@quorate/registry";
import { RecentlyUsed } from "./recently-used.ts";
import { mayRead, type Visitor } from "./visitor.ts";

/**
 * The key prefixes of a user's catalog. A prefix that the user may not read is replaced by one
 * without keys.
 */
interface Roots {
  readonly root: string;
  readonly registryRoot: string;
}

interface View {
  readonly token: string | undefined;
  readonly roots: Roots;
}

interface CachedCatalog extends Disposable {
  readonly catalog: Catalog;
  readonly started: Promise<void>;
}

/** How long a request waits for rows to be read into memory. */
export const readMillis = 20_000;
/** The number of users for whom rows are kept in memory. */
export const maxCached = 8;
/**
 * With this many instances or more, the first page is served without waiting for the whole catalog.
 */
export const largeInstances = 2_000;

/** An in-memory catalog for each signed-in user, kept current by a watch with that user's token. */
export class Catalogs implements Disposable {
  readonly #own: Client;
  /** The catalogs by serialized view. */
  readonly #cache = new RecentlyUsed<CachedCatalog>(maxCached);

  constructor(own: Client) {
    this.#own = own;
  }

  /**
   * The visitor's catalog.
   * @throws {@link HttpError} 403 unless the user may read the catalog or the registry now.
   */
  async of(visitor: Visitor): Promise<Catalog> {
    const { catalog, started } = this.#getOrStart(await viewOf(visitor));
    await within(this.#own.runtime.timers, readMillis, started);
    if (catalog.ageMillis === Infinity)
      throw new HttpError(503, "Cannot read the services: the store does not respond");
    return catalog;
  }

  /**
   * Serves a first page of a large catalog quickly: calls `read` for that part, then starts loading
   * the whole.
   *
   * @returns Undefined if the catalog is small, already in memory, or being loaded.
   */
  async readWhileLoading<Part>(
    visitor: Visitor,
    read: (roots: Roots) => Promise<Part>,
  ): Promise<Part | undefined> {
    const view = await viewOf(visitor);
    if (this.#cache.peek(JSON.stringify(view)) !== undefined) return undefined;
    const prefix = `${view.roots.root}services/`;
    const { count } = await visitor.client.range({ prefix }, { countOnly: true });
    if (count < largeInstances) return undefined;
    const part = await read(view.roots);
    this.#getOrStart(view);
    return part;
  }

  [Symbol.dispose](): void {
    this.#cache[Symbol.dispose]();
  }

  #getOrStart(view: View): CachedCatalog {
    return this.#cache.use(JSON.stringify(view), () => {
      const catalog = new Catalog(this.#own.withToken(view.token), view.roots);
      return {
        catalog,
        started: catalog.follow(),
        [Symbol.dispose]() {
          catalog.close();
          catalog.client.close();
        },
      };
    });
  }
}

/** The prefix whose instances are missing because the user may not read it, if any. */
export function leftOutOf({ root, registryRoot }: Roots): string | undefined {
  if (root !== defaultCatalogRoot) return defaultCatalogRoot;
  return registryRoot === foreignFormats.registry ? undefined : foreignFormats.registry;
}

/** A request asks the store for its permissions only once. */
const views = new WeakMap<Visitor, Promise<View>>();

function viewOf(visitor: Visitor): Promise<View> {
  return views.getOrInsertComputed(visitor, readView);
}

async function readView({ client, request }: Visitor): Promise<View> {
  const root = defaultCatalogRoot;
  const registry = foreignFormats.registry;
  const [hasRoot, hasRegistry] = (await mayRead(client, root, registry))
    ? [true, true]
    : await Promise.all([root, registry].map((each) => mayRead(client, each)));
  if (!hasRoot && !hasRegistry)
    throw new HttpError(403, `To see services, a user needs the permission to read ${root}`);
  const credentials = credentialsOf(request);
  if (credentials?.kind === "password")
    throw new HttpError(400, "Services need a token, which /console/api/sign-in gives");
  const roots = {
    root: hasRoot ? root : `${registry}/none/`,
    registryRoot: hasRegistry ? registry : `${root}/none/`,
  };
  return { token: credentials?.token, roots };
}
