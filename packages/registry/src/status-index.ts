import type { Status } from "./definitions.ts";
import type { Instance, Node } from "./views.ts";

/** What has checks. */
export type CheckOwner = Node | Instance;

/** Finds the owners that have a check with some status, without a look at the others. */
export class StatusIndex<Owner extends CheckOwner> {
  readonly #owners: Readonly<Record<Status, Map<string, Owner>>> = {
    passing: new Map(),
    warning: new Map(),
    critical: new Map(),
  };

  /** Replaces the owner that has a key, or removes it. */
  set(key: string, owner: Owner | undefined): void {
    const { passing, warning, critical } = this.#owners;
    passing.delete(key);
    warning.delete(key);
    critical.delete(key);
    if (owner !== undefined)
      for (const { status } of owner.checks) this.#owners[status].set(key, owner);
  }

  /** Follows a change of an instance, whose key changes with its service. */
  replace(this: StatusIndex<Instance>, previous?: Instance, next?: Instance): void {
    if (previous !== undefined && previous.key !== next?.key) this.set(previous.key, undefined);
    if (next !== undefined) this.set(next.key, next);
  }

  /** The owners of checks with one of these statuses, each once. */
  find(statuses: readonly Status[]): readonly Owner[] {
    return [...new Set(statuses.flatMap((status) => [...this.#owners[status].values()]))];
  }
}
