import type { SeededRandom } from "../../support/sim/index.ts";
import {
  prefixEndOf,
  type KvAnswer,
  type KvCompare,
  type KvDelete,
  type KvKeys,
  type KvOperation,
  type KvPair,
  type KvRange,
  type KvTxn,
} from "../history/kv-records.ts";

const actions = ["put", "delete", "get", "old", "set", "txn"] as const;

/** What all clients of a run do alike. */
export interface KvHabits {
  readonly folders: readonly string[];
  /** The keys in the folders; few, so that clients meet. */
  readonly keys: readonly string[];
  /** Often named ones are done often. */
  readonly actions: readonly (typeof actions)[number][];
}

/** Draws habits. */
export function drawKvHabits(prefix: string, random: SeededRandom): KvHabits {
  const folders = [`${prefix}0/`, `${prefix}1/`, `${prefix}2/`].slice(0, random.between(1, 3));
  const keyCount = random.between(1, 4);
  return {
    folders,
    keys: folders.flatMap((folder) =>
      ["0", "1", "2", "3"].slice(0, keyCount).map((i) => folder + i),
    ),
    actions: [
      ...(["put", "get"] as const),
      ...actions.flatMap((action) => Array.from({ length: random.between(0, 4) }, () => action)),
    ],
  };
}

/**
 * What one client does: writes, deletions, ranges in all orders, transactions over several keys,
 * nested ones too, and compare-and-set by what it saw last.
 */
export class KvBehaviour {
  readonly #habits: KvHabits;
  readonly #name: string;
  readonly #random: SeededRandom;
  readonly #seen = new Map<string, KvPair>();
  #revision = 1;
  #values = 0;

  /** @param name - Unique among all clients of the workload: values are made of it. */
  constructor(habits: KvHabits, name: string, random: SeededRandom) {
    this.#habits = habits;
    this.#name = name;
    this.#random = random;
  }

  /** The next operation. */
  next(): KvOperation {
    const random = this.#random;
    const { keys } = this.#habits;
    switch (random.pick(this.#habits.actions)) {
      case "put":
        return this.#put(random.pick(keys));
      case "delete":
        return { kind: "delete", ...this.#keys(0.2), previous: random.chance(0.5) };
      case "get":
        return { ...this.#range(), revision: 0 };
      case "old":
        return this.#range();
      case "set":
        return this.#set(random.pick(keys));
      case "txn":
        return this.#txn(2);
    }
  }

  /** What came of it; undefined when no answer came. */
  seen(answer: KvAnswer | undefined): void {
    if (answer === undefined) return;
    this.#revision = Math.max(this.#revision, answer.revision);
    const read = answer.kind === "txn" ? answer.results[0] : answer;
    if (read?.kind === "range") for (const pair of read.pairs) this.#seen.set(pair.key, pair);
  }

  #put(key: string): KvOperation {
    this.#values += 1;
    const value = `${this.#name}-${this.#values}`;
    return { kind: "put", key, value, previous: this.#random.chance(0.3) };
  }

  /** One key, or a whole folder. */
  #keys(folderShare: number): KvKeys {
    const random = this.#random;
    if (!random.chance(folderShare)) return { key: random.pick(this.#habits.keys), rangeEnd: "" };
    const key = random.pick(this.#habits.folders);
    return { key, rangeEnd: prefixEndOf(key) };
  }

  #range(): KvRange {
    const random = this.#random;
    const by = ["key", "version", "create-revision", "mod-revision", "value"] as const;
    const order = random.pick(["ascending", "descending"] as const);
    const ahead = random.chance(0.05) ? random.between(1, 50) : 0;
    const back = random.nextInt(random.pick([1, 4, 30]));
    return {
      ...{ kind: "range", ...this.#keys(0.4) },
      revision: Math.max(1, this.#revision - back) + ahead,
      limit: random.pick([0, 0, 0, 1, 2]),
      isSerializable: random.chance(0.2),
      keysOnly: random.chance(0.05),
      countOnly: random.chance(0.05),
      sort: random.chance(0.2) ? { by: random.pick(by), order } : undefined,
    };
  }

  /** Compare-and-set, or compare-and-delete; reads the key where it has changed. */
  #set(key: string): KvTxn {
    // Who finds it deleted learns nothing: now and then it is taken for that.
    const { modRevision = 0 } = (this.#random.chance(0.8) && this.#seen.get(key)) || {};
    const keys = { key, rangeEnd: "" };
    const change = this.#random.chance(0.85) ? this.#put(key) : this.#delete(key);
    const read = { ...this.#rangeInTxn(), ...keys, revision: 0 };
    const compares = [{ ...keys, target: "mod", operator: "==", operand: modRevision } as const];
    return { kind: "txn", compares, success: [change], failure: [read] };
  }

  #delete(key: string): KvDelete {
    return { kind: "delete", key, rangeEnd: "", previous: this.#random.chance(0.5) };
  }

  #rangeInTxn(): KvRange {
    return { ...this.#range(), isSerializable: false };
  }

  #txn(depth: number): KvTxn {
    return {
      kind: "txn",
      compares: this.#compares(),
      success: this.#branch(depth),
      failure: this.#branch(depth),
    };
  }

  /**
   * Steps that the server accepts: no key is written twice, nothing that is deleted is written.
   * Each branch with changes writes a value, by which the history knows whose it is.
   */
  #branch(depth: number): readonly KvOperation[] {
    const random = this.#random;
    const free = random.shuffle([...this.#habits.keys]);
    const written = free.splice(0, random.between(0, Math.min(3, free.length)));
    const steps = written.map((key) => this.#put(key));
    const doomed = steps.length > 0 && random.chance(0.4) ? free.shift() : undefined;
    if (doomed !== undefined) steps.push(this.#delete(doomed));
    if (random.chance(0.6)) steps.push(this.#rangeInTxn());
    const [key] = free;
    if (depth > 1 && key !== undefined && random.chance(0.3)) {
      // It touches only keys that the outer one leaves alone.
      const success = [this.#put(key), this.#rangeInTxn()];
      const compares = this.#compares();
      steps.push({ kind: "txn", compares, success, failure: [this.#rangeInTxn()] });
    }
    return random.shuffle(steps);
  }

  #compares(): readonly KvCompare[] {
    const count = this.#random.pick([0, 1, 1, 2]);
    return Array.from({ length: count }, () => this.#compare());
  }

  #compare(): KvCompare {
    const random = this.#random;
    const operator = random.pick(["==", "!=", "<", ">"] as const);
    const keys = { ...this.#keys(0.2), operator };
    const target = random.pick(["version", "create", "mod", "value"] as const);
    if (target === "value") return { ...keys, target, operand: `${this.#name}-${this.#values}` };
    if (target === "version") return { ...keys, target, operand: random.between(0, 3) };
    const isNone = random.chance(0.4);
    return {
      ...keys,
      target,
      operand: isNone ? 0 : Math.max(1, this.#revision - random.nextInt(20)),
    };
  }
}
