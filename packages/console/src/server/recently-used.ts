const idleMillis = 600_000;

/** Keeps what requests share. It disposes of a value that nobody has asked for in ten minutes. */
export class RecentlyUsed<Value extends Disposable> implements Disposable {
  readonly #maxValues: number;
  /** The least recently used first. */
  readonly #kept = new Map<string, { readonly value: Value; readonly timer: NodeJS.Timeout }>();

  /** @param maxValues - Beyond this number, the least recently used value is disposed of. */
  constructor(maxValues: number) {
    this.#maxValues = maxValues;
  }

  /** The value of a key, without counting as a use. */
  peek(key: string): Value | undefined {
    return this.#kept.get(key)?.value;
  }

  use(key: string, create: () => Value): Value {
    const kept = this.#kept.get(key) ?? {
      value: create(),
      timer: setTimeout(() => this.drop(key), idleMillis).unref(),
    };
    this.#kept.delete(key);
    this.#kept.set(key, kept);
    kept.timer.refresh();
    for (const oldest of [...this.#kept.keys()].slice(0, -this.#maxValues)) this.drop(oldest);
    return kept.value;
  }

  drop(key: string): void {
    const kept = this.#kept.get(key);
    this.#kept.delete(key);
    clearTimeout(kept?.timer);
    kept?.value[Symbol.dispose]();
  }

  [Symbol.dispose](): void {
    for (const key of this.#kept.keys()) this.drop(key);
  }
}
