import {
  type Client,
  ClientClosedError,
  EtcdError,
  explainRefusal,
  isSameInstance,
  type KeyValue,
  Mirror,
  type MirrorUpdate,
} from "@quorate/client";

import { WaitCancelledError } from "./errors.ts";
import type { ForeignRow, RegisteredInstance } from "./instance.ts";

/** Options of {@link Registry.watch}. */
export interface InstanceWatchOptions {
  /** Ends the watch: iteration then throws WaitCancelledError. @default none */
  readonly signal?: AbortSignal;
}

/** An event of a registry watch. */
export type InstanceEvent =
  | {
      readonly kind: "snapshot";
      readonly revision: number;
      readonly instances: readonly RegisteredInstance[];
    }
  | { readonly kind: "up"; readonly revision: number; readonly instance: RegisteredInstance }
  | {
      readonly kind: "changed";
      readonly revision: number;
      readonly instance: RegisteredInstance;
      readonly previous: RegisteredInstance;
    }
  | {
      readonly kind: "down";
      readonly revision: number;
      /** The instance as last seen. */
      readonly instance: RegisteredInstance;
    }
  | {
      /** An invalid row appeared and is skipped. */
      readonly kind: "foreign";
      readonly revision: number;
      readonly row: ForeignRow;
    };

/** The rows to watch and how to read them. @internal */
export interface InstanceSource {
  readonly client: Client;
  readonly prefix: string;
  readonly read: (kv: KeyValue) => Row;
}

/** A row is `absent` if it is valid, but has no instance that may be called. */
type Row = RegisteredInstance | ForeignRow | "absent";

/** A watch of a registry. Iterate it once; leaving the loop ends it. */
export class InstanceWatch implements AsyncIterable<InstanceEvent>, AsyncDisposable {
  readonly #source: InstanceSource;
  readonly #options: InstanceWatchOptions;
  readonly #mirror: Mirror<Row>;
  readonly #rows = new Map<string, RegisteredInstance>();

  /** @internal */
  constructor(source: InstanceSource, options: InstanceWatchOptions) {
    this.#source = source;
    this.#options = options;
    const { client, prefix, read: parse } = source;
    this.#mirror = new Mirror(client, { prefix }, { ...options, parse, verifyMillis: Infinity });
  }

  /** The instances by row key, as of the last event that was read. */
  get instances(): ReadonlyMap<string, RegisteredInstance> {
    return this.#rows;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<InstanceEvent, void, undefined> {
    const { client, prefix } = this.#source;
    let isFirst = true;
    const onError = (error: unknown): void => {
      if (!isFirst && error instanceof EtcdError && error.isTransient) return;
      throw explainRefusal(error, client, {
        doing: "watch the registry",
        access: "read",
        prefixes: [prefix],
      });
    };
    for await (const update of this.#mirror.updates(onError)) {
      yield* isFirst ? this.#begin(update) : this.#apply(update);
      isFirst = false;
    }
    const { signal } = this.#options;
    if (signal?.aborted === true) throw new WaitCancelledError(`watch "${prefix}"`, signal.reason);
    if (client.closed.aborted) throw new ClientClosedError();
  }

  /** Ends the watch and the loop that reads it. Idempotent. */
  close(): void {
    this.#mirror.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  *#begin({ revision, changes }: MirrorUpdate<Row>): Generator<InstanceEvent, void, undefined> {
    const rows = changes.flatMap(({ row = "absent" }) => (row === "absent" ? [] : row));
    for (const row of rows) if (!("problem" in row)) this.#rows.set(row.key, row);
    yield { kind: "snapshot", revision, instances: [...this.#rows.values()] };
    for (const row of rows) if ("problem" in row) yield { kind: "foreign", revision, row };
  }

  *#apply(update: MirrorUpdate<Row>): Generator<InstanceEvent, void, undefined> {
    for (const { key, row = "absent", ...change } of update.changes) {
      const { revision } = update.isReload ? update : change;
      if (row !== "absent" && !("problem" in row)) {
        yield* this.#set(row, revision);
        continue;
      }
      // An instance whose row has become invalid must no longer be used.
      yield* this.#remove(key, revision);
      if (row !== "absent") yield { kind: "foreign", revision, row };
    }
  }

  *#set(instance: RegisteredInstance, revision: number): Generator<InstanceEvent, void, undefined> {
    const previous = this.#rows.get(instance.key);
    this.#rows.set(instance.key, instance);
    if (previous === undefined) yield { kind: "up", revision, instance };
    else if (!isSameInstance(previous, instance) || previous.leaseId !== instance.leaseId) {
      yield { kind: "changed", revision, instance, previous };
    }
  }

  *#remove(key: string, revision: number): Generator<InstanceEvent, void, undefined> {
    const instance = this.#rows.get(key);
    if (instance === undefined) return;
    this.#rows.delete(key);
    yield { kind: "down", revision, instance };
  }
}
