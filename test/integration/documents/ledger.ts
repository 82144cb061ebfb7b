import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import type { Client } from "@quorate/client";
import { until } from "../../support/deadline.ts";

/**
 * An application that writes one key after the other, reads each back, and remembers what was
 * acknowledged.
 */
export class Ledger {
  readonly #client: Client;
  readonly #waitMillis: number;
  readonly #running: Promise<void>;
  readonly #writes: { key: string; read?: string; isExcused?: boolean }[] = [];
  #next: string[] = [];
  #lastError: unknown;

  constructor(client: Client, waitMillis: number) {
    this.#client = client;
    this.#waitMillis = waitMillis;
    this.#running = this.#run();
  }

  get acknowledged(): number {
    return this.#writes.length;
  }

  /** Writes these keys next, in quick succession. */
  writeNext(keys: readonly string[]): void {
    this.#next = [...keys];
  }

  /** Allows the loss of the writes so far, apart from the first `count`. */
  excuseSince(count: number): void {
    for (const write of this.#writes.slice(count)) write.isExcused = true;
  }

  /** Fails unless the application can write, and the store has all its writes. */
  async check(): Promise<void> {
    const before = this.acknowledged;
    await until(
      this.#waitMillis,
      "a write",
      async () => this.acknowledged > before || undefined,
    ).catch(() => assert.fail(`The application cannot write: ${String(this.#lastError)}`));
    const writes = this.#writes.filter(({ isExcused }) => isExcused !== true);
    const stored = new Map<string, string>();
    for (const prefix of ["shop/", "config/"]) {
      const { kvs } = await this.#client.range({ prefix }, { deadlineMillis: this.#waitMillis });
      for (const kv of kvs) stored.set(kv.keyText(), kv.text());
    }
    assert.deepEqual(
      writes.filter(({ key, read = key }) => read !== key || stored.get(key) !== key),
      [],
    );
  }

  async stop(): Promise<void> {
    this.#client.close();
    await this.#running;
  }

  async #run(): Promise<void> {
    for (let count = 0; !this.#client.closed.aborted; count += 1) {
      const key = this.#next.pop() ?? `shop/${count}`;
      const write: { key: string; read?: string } = { key };
      try {
        await this.#client.put(key, key);
        this.#writes.push(write);
        write.read = (await this.#client.get(key))?.text() ?? "missing";
      } catch (error) {
        this.#lastError = error;
      }
      await pause(this.#next.length > 0 ? 5 : 100);
    }
  }
}
