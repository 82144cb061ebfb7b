import { isDeepStrictEqual } from "node:util";
import { HttpError } from "@quorate/http";
import { messageOf, sleep } from "@quorate/platform";
import type { CheckDefinition, LocalNode } from "@quorate/registry";
import { type Declared, parseServiceFiles, readServiceFiles } from "./service-files.ts";

/** Polling also notices what `fs.watch` does not: swapped symbolic links, and network file systems. */
const pollMillis = 1_000;

/** Keeps a node's registrations as the files of a directory have them. */
export class FileRegistrations {
  /** Why the files are not in effect; undefined if they are. */
  problem: string | undefined;
  readonly #local: LocalNode;
  readonly #directory: string;
  readonly #refusalOf: (check: CheckDefinition) => string | undefined;
  #files: ReadonlyMap<string, string> | undefined;
  /** What has been read, but is not yet in the store. */
  #pending: Declared | undefined;
  /** Settles when the last update has ended. */
  #lastUpdate: Promise<unknown> = Promise.resolve();

  constructor(
    local: LocalNode,
    directory: string,
    refusalOf: (check: CheckDefinition) => string | undefined,
  ) {
    this.#local = local;
    this.#directory = directory;
    this.#refusalOf = refusalOf;
  }

  /** Reads the files if they have changed. @throws If one is invalid; then none of them counts. */
  async read(): Promise<void> {
    const files = await readServiceFiles(this.#directory);
    if (isDeepStrictEqual(files, this.#files)) return;
    const ignored: string[] = [];
    const declared = parseServiceFiles(files, (path, key) => ignored.push(`${path}: ${key}`));
    const checks = [
      ...declared.services.flatMap(({ definition }) => definition.checks),
      ...declared.checks.map(({ definition }) => definition),
    ];
    for (const check of checks) {
      const refusal = this.#refusalOf(check);
      if (refusal !== undefined) throw new Error(`check "${check.id}": ${refusal}`);
    }
    if (ignored.length > 0)
      this.#local.catalog.client.runtime.logger?.warn("keys of service files are ignored", {
        keys: ignored,
      });
    this.#files = files;
    this.#pending = declared;
  }

  /** Registers what has been read, and every change of the files, until the signal aborts. */
  async follow(signal: AbortSignal): Promise<void> {
    const { timers, logger } = this.#local.catalog.client.runtime;
    do {
      try {
        await this.#update(() => this.read());
        this.problem = undefined;
      } catch (error) {
        const problem = messageOf(error);
        if (problem !== this.problem && !signal.aborted)
          logger?.error("cannot apply the service files; the registrations stay as they are", {
            error: problem,
          });
        this.problem = problem;
      }
    } while (await sleep(timers, pollMillis, signal));
  }

  /**
   * Applies the files even if they have not changed, which puts back what has been deregistered.
   *
   * @throws HttpError 400 if one is invalid.
   */
  reload(): Promise<void> {
    return this.#update(async () => {
      this.#files = undefined;
      await this.read().catch((error: unknown) => {
        throw new HttpError(400, `Cannot apply the service files: ${messageOf(error)}`);
      });
    });
  }

  /** One at a time, so that older files never overwrite newer ones. */
  #update(read: () => Promise<void>): Promise<void> {
    const update = this.#lastUpdate.then(async () => {
      await read();
      if (this.#pending !== undefined) await this.#apply(this.#pending);
    });
    this.#lastUpdate = update.catch(() => undefined);
    return update;
  }

  /** Leaves what is unchanged alone, so that a restart neither writes nor ends a maintenance. */
  async #apply({ services, checks }: Declared): Promise<void> {
    const local = this.#local;
    const { catalog, own, name: by } = local;
    const present = (): readonly CheckDefinition[] => [
      ...(own.node()?.definition.checks ?? []),
      ...own.instances().flatMap(({ definition }) => definition.checks),
    ];
    const isStored = (check: CheckDefinition): boolean =>
      isSame(own.check(check.id)?.check.definition, check);
    const ids = new Set(services.map(({ definition }) => definition.id));
    for (const { id, isFromFile } of own.instances().map(({ definition }) => definition))
      if (isFromFile === true && !ids.has(id)) await local.deregister(id);
    const checkIds = new Set(
      [
        ...services.flatMap(({ definition }) => definition.checks),
        ...checks.map(({ definition }) => definition),
      ].map(({ id }) => id),
    );
    for (const { id, isFromFile } of present())
      if (isFromFile === true && !checkIds.has(id)) await local.removeCheck(id);
    for (const { definition: given, statuses } of services) {
      const definition = {
        ...given,
        checks: given.checks.map((check) => ({ ...check, isFromFile: true })),
        isFromFile: true,
      };
      const [stored, wanted] = [own.instance(given.id)?.definition, definition].map((each) => ({
        ...each,
        checks: [],
        maintenance: undefined,
      }));
      if (!isSame(stored, wanted) || !definition.checks.every(isStored))
        await local.register(definition, { by, statuses });
    }
    for (const { definition, serviceId, status } of checks) {
      const check = { ...definition, isFromFile: true };
      if (!isStored(check))
        await local.addCheck(serviceId, check, { by, statuses: new Map([[check.id, status]]) });
    }
    this.#pending = undefined;
    catalog.client.runtime.logger?.info("applied the service files", {
      services: services.length,
      checks: checks.length,
    });
  }
}

/** Compares as stored: a field that is undefined is the same as none. */
function isSame(stored: object | undefined, wanted: object | undefined): boolean {
  const [one, other] = [stored, wanted].map((each): unknown =>
    JSON.parse(JSON.stringify(each ?? null)),
  );
  return isDeepStrictEqual(one, other);
}
