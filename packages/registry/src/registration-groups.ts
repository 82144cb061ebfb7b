/**
 * Lets registrations that come together share a transaction, as when a host starts its services.
 *
 * A single registration is sent at the end of the event loop's turn. While one group is being
 * committed, the next one gathers. Registrations with the same instance or check id go into
 * different groups. If a group is rejected, each of its members is tried alone, so only those at
 * fault fail.
 */
import { EtcdError } from "@quorate/client";
import type { Timer, Timers } from "@quorate/platform";
import type { ServiceDefinition } from "./definitions.ts";

/** The arguments of `CatalogWriter.register`. */
export interface Registration<Options> {
  readonly node: string;
  readonly given: ServiceDefinition;
  readonly options: Options;
}

/** Stores registrations of one node: all, or none. */
type Commit<Options> = (node: string, group: readonly Registration<Options>[]) => Promise<void>;

interface Member<Options> extends Registration<Options> {
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

interface Group<Options> {
  readonly node: string;
  readonly members: Member<Options>[];
  /** The ids of the group's instances and checks; each needs about one operation. */
  readonly ids: Set<string>;
  readonly timer: Timer;
}

/** The longest that a group waits for the one before it. */
const gatherMillis = 20;
/** Most ids in a group. The store accepts 128 operations in a transaction. */
const idsPerGroup = 100;

/** Gathers concurrent registrations of a node into shared transactions. */
export class RegistrationGroups<Options> {
  readonly #timers: Timers;
  readonly #commit: Commit<Options>;
  #gathering: Group<Options> | undefined;
  #sentCount = 0;

  constructor(timers: Timers, commit: Commit<Options>) {
    this.#timers = timers;
    this.#commit = commit;
  }

  /** Resolves when the registration is stored. */
  add({ node, given, options }: Registration<Options>): Promise<void> {
    const ids = [`instance ${given.id}`, ...given.checks.map(({ id }) => `check ${id}`)];
    if (this.#gathering !== undefined && !fits(this.#gathering, node, ids)) this.#send();
    const group = (this.#gathering ??= {
      node,
      members: [],
      ids: new Set<string>(),
      timer:
        this.#sentCount === 0
          ? this.#timers.setImmediate(() => this.#send())
          : this.#timers.setTimer(gatherMillis, () => this.#send()),
    });
    for (const id of ids) group.ids.add(id);
    return new Promise((resolve, reject) => {
      group.members.push({ node, given, options, resolve, reject });
    });
  }

  #send(): void {
    if (this.#gathering === undefined) return;
    const { node, members, timer } = this.#gathering;
    timer.cancel();
    this.#gathering = undefined;
    this.#sentCount += 1;
    void this.#store(node, members).finally(() => {
      this.#sentCount -= 1;
      this.#send();
    });
  }

  async #store(node: string, members: readonly Member<Options>[]): Promise<void> {
    try {
      await this.#commit(node, members);
      for (const { resolve } of members) resolve();
    } catch (error) {
      const isOfAll = error instanceof EtcdError && (error.isOutcomeUnknown || error.isTransient);
      if (isOfAll || members.length === 1) for (const { reject } of members) reject(error);
      else await Promise.all(members.map((each) => this.#store(node, [each])));
    }
  }
}

function fits(group: Group<unknown>, node: string, ids: readonly string[]): boolean {
  if (group.node !== node || group.ids.size + ids.length > idsPerGroup) return false;
  return !ids.some((id) => group.ids.has(id));
}
