import { isDeepStrictEqual } from "node:util";
import { HttpError } from "@quorate/http";
import { FailureLog, messageOf, sleep } from "@quorate/platform";
import {
  type CheckDefinition,
  concealedOf,
  type LocalNode,
  type ServiceDefinition,
} from "@quorate/registry";
import type { Scripts } from "./prober.ts";
import {
  type Declared,
  emptyProblem,
  type FileRules,
  isEmpty,
  type OnBroken,
  parseServiceFiles,
  readServiceFiles,
} from "./service-files.ts";

/**
 * Polling also notices what `fs.watch` does not: swapped symbolic links, and network file systems.
 */
const pollMillis = 1_000;

/**
 * Keeps a node's registrations in sync with the files of a directory.
 *
 * An empty file is treated as having its last content. If a file has been empty since the start,
 * any earlier registration may have come from it, so all of those are kept. The first poll that
 * finds a file missing changes nothing, because an editor may be replacing the file.
 *
 * A file that becomes invalid keeps all files from being applied. But a file that has been invalid
 * since the start is skipped like an empty one, so that the agent can start and the other files can
 * still change.
 */
export class FileRegistrations {
  /** Why the files are not in effect; undefined if they are. */
  problem: string | undefined;
  /** The commands that the files allow the agent to run. */
  scripts: Scripts = { byCheckId: new Map(), isComplete: false };
  readonly #local: LocalNode;
  readonly #directory: string;
  readonly #rules: FileRules;
  /** The texts that count, by their paths. */
  #files: ReadonlyMap<string, string> | undefined;
  /** The paths that the last read found, and the problem to report for the first empty file. */
  #found: { readonly paths: ReadonlySet<string>; readonly empty?: string | undefined } = {
    paths: new Set(),
  };
  /** What is wrong with the files that have been broken since the start, by their paths. */
  #leftOut: ReadonlyMap<string, string> | undefined;
  /** The part of `#leftOut` that cannot even be read. */
  #unreadable: ReadonlyMap<string, string> | undefined;
  /** What has been read, but is not yet in the store. */
  #pending: Declared | undefined;
  #applied: Declared | undefined;
  /** Settles when the last update has ended. */
  #lastUpdate: Promise<unknown> = Promise.resolve();

  constructor(local: LocalNode, directory: string, rules: FileRules) {
    this.#local = local;
    this.#directory = directory;
    this.#rules = rules;
  }

  /**
   * Reads the files, and accepts them if they have changed or this is a reload.
   *
   * @throws If a file has become invalid; none of the files is accepted then.
   */
  async read({ isReload = false }: { readonly isReload?: boolean } = {}): Promise<void> {
    const leftOut = new Map<string, string>();
    const onBroken: OnBroken = (path, error) => {
      const known = this.#leftOut;
      if (known !== undefined && !known.has(path) && !known.has(this.#directory)) throw error;
      leftOut.set(path, messageOf(error));
    };
    const found = await readServiceFiles(this.#directory, onBroken);
    const isAnyGone = [...this.#found.paths].some((path) => !found.has(path));
    const [empty] = [...found].find(([, text]) => isEmpty(text)) ?? [];
    this.#found = { paths: new Set(found.keys()), empty: empty && emptyProblem(empty) };
    if (isAnyGone && !isReload) return;
    const files = new Map(found);
    for (const [path, text] of found)
      if (isEmpty(text)) files.set(path, this.#files?.get(path) ?? text);
    const isUnchanged = isDeepStrictEqual([files, leftOut], [this.#files, this.#unreadable]);
    if (!isReload && isUnchanged) return;
    const unreadable = new Map(leftOut);
    const declared = parseServiceFiles(files, this.#rules, onBroken);
    this.#leftOut = leftOut;
    this.#unreadable = unreadable;
    if (declared.ignored.length > 0)
      this.#local.catalog.client.runtime.logger?.warn("keys of service files are ignored", {
        keys: declared.ignored,
      });
    // A file that is new, and still empty, has never declared anything.
    const isComplete =
      this.scripts.isComplete || (leftOut.size === 0 && ![...files.values()].some(isEmpty));
    this.scripts = { byCheckId: declared.scripts, isComplete };
    this.#files = files;
    this.#pending = declared;
  }

  /** Registers what has been read, and every change of the files, until the signal aborts. */
  async follow(signal: AbortSignal): Promise<void> {
    const { timers, logger } = this.#local.catalog.client.runtime;
    const failures = new FailureLog((error) =>
      logger?.error("cannot apply the service files; the registrations stay as they are", {
        error,
      }),
    );
    do {
      try {
        await this.#update(() => this.read());
        if (this.#omission !== undefined) throw new Error(this.#omission);
        failures.succeeded();
      } catch (error) {
        if (!signal.aborted) failures.failed(error);
      }
      this.problem = failures.reason;
    } while (await sleep(timers, pollMillis, signal));
  }

  /**
   * Applies the files even if they have not changed, which restores whatever has been deregistered.
   *
   * @throws HttpError 400 if one is invalid, or, after the others are applied, if one is empty or
   *   left out.
   */
  async reload(): Promise<void> {
    const refuse = (problem: unknown): never => {
      throw new HttpError(400, `Cannot apply the service files: ${messageOf(problem)}`);
    };
    await this.#update(() => this.read({ isReload: true }).catch(refuse));
    if (this.#omission !== undefined) refuse(this.#omission);
  }

  /** Why some files are ignored, although the others are in effect. */
  get #omission(): string | undefined {
    const problems = [...(this.#leftOut?.values() ?? [])].join("; ");
    return problems === "" ? this.#found.empty : `${problems}; the other files are in effect`;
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
  async #apply(declared: Declared): Promise<void> {
    const { services, checks } = declared;
    const local = this.#local;
    const { catalog, own, name: by } = local;
    await this.#removeOthers(declared);
    for (const { definition: given, statuses } of services) {
      const definition = {
        ...given,
        tags: this.#tagsOf(given),
        checks: given.checks.map((check) => ({ ...check, isFromFile: true })),
        isFromFile: true,
      };
      const [stored, wanted] = [own.instance(given.id)?.definition, definition].map((each) => ({
        ...each,
        checks: [],
        maintenance: undefined,
      }));
      const areStored = await Promise.all(definition.checks.map((each) => this.#isStored(each)));
      if (!isSame(stored, wanted) || areStored.includes(false))
        await local.register(definition, { by, statuses });
    }
    for (const { definition, serviceId, status } of checks) {
      const check = { ...definition, isFromFile: true };
      if (!(await this.#isStored(check)))
        await local.addCheck(serviceId, check, { by, statuses: new Map([[check.id, status]]) });
    }
    this.#pending = undefined;
    this.#applied = declared;
    catalog.client.runtime.logger?.info("applied the service files", {
      services: services.length,
      checks: checks.length,
    });
  }

  async #isStored(check: CheckDefinition): Promise<boolean> {
    const { own, writer, name } = this.#local;
    const stored = own.check(check.id)?.check.definition;
    const concealed = stored && concealedOf(stored.probe);
    if (concealed === undefined) return isSame(stored, check);
    const probe = await writer.checkKeys.open(name, check.id, concealed.sealed);
    return isSame({ ...stored, probe }, check);
  }

  /**
   * With `enable_tag_override`, tags that were set in the catalog stay until the file's own change.
   */
  #tagsOf({ id, tags, enableTagOverride }: ServiceDefinition): readonly string[] {
    if (!enableTagOverride) return tags;
    const former = this.#applied?.services.find(({ definition }) => definition.id === id);
    if (former !== undefined && !isDeepStrictEqual(former.definition.tags, tags)) return tags;
    const stored = this.#local.own.instance(id)?.definition;
    return stored?.enableTagOverride === true ? stored.tags : tags;
  }

  /** Removes what came from a file, and is no longer declared. */
  async #removeOthers(declared: Declared): Promise<void> {
    const local = this.#local;
    const { own } = local;
    const { isComplete } = this.scripts;
    const [ids, formerIds] = [declared, this.#applied].map(
      (each) => new Set(each?.services.map(({ definition }) => definition.id)),
    );
    for (const { id, isFromFile } of own.instances().map(({ definition }) => definition))
      if (isFromFile === true && !ids?.has(id) && (isComplete || formerIds?.has(id)))
        await local.deregister(id);
    const owners = [own.node() ?? [], own.instances()].flat();
    for (const { id, isFromFile } of owners.flatMap(({ definition }) => definition.checks)) {
      const isKnown = isComplete || this.#applied?.allChecks.has(id);
      if (isFromFile === true && !declared.allChecks.has(id) && isKnown)
        await local.removeCheck(id);
    }
  }
}

/** Compares as stored: a field that is undefined is the same as none. */
function isSame(stored: object | undefined, wanted: object | undefined): boolean {
  const [one, other] = [stored, wanted].map((each): unknown =>
    JSON.parse(JSON.stringify(each ?? null)),
  );
  return isDeepStrictEqual(one, other);
}
