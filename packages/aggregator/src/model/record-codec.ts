/**
 * Describes how live objects become records of plain data, and back. A record has its own field
 * names and only the fields that are declared; reading checks the type of each.
 */

/** Converts one type in both directions. */
export interface Codec<T> {
  readonly write: (value: T) => unknown;
  /** @throws TypeError if the stored value has another shape. */
  readonly read: (stored: unknown) => T;
}

/** For each field of a live object, its name in the record and its codec. */
export type Fields<T> = { readonly [Key in keyof Required<T>]: readonly [string, Codec<T[Key]>] };

/** Any double, NaN and the infinities included. */
export const number: Codec<number> = plain("a number", (value) => typeof value === "number");
/** A string. */
export const text: Codec<string> = plain("a string", (value) => typeof value === "string");
/** True or false. */
export const boolean: Codec<boolean> = plain("a boolean", (value) => typeof value === "boolean");
/** Bytes, which are not copied. */
export const bytes: Codec<Uint8Array> = plain("bytes", (value) => value instanceof Uint8Array);

/** A value that is stored as it is. */
export function plain<T>(expected: string, fits: (value: unknown) => value is T): Codec<T> {
  return { write: (value) => value, read: (stored) => (fits(stored) ? stored : fail(expected)) };
}

/** One of some strings. Using it for a type with more values does not compile. */
export function oneOf<const T extends string>(...names: readonly T[]): Codec<T> {
  const known = new Set<unknown>(names);
  return plain(`one of ${names.join(", ")}`, (value): value is T => known.has(value));
}

/** A value that may be undefined. */
export function optional<T>({ write, read }: Codec<T>): Codec<T | undefined> {
  return {
    write: (value) => (value === undefined ? undefined : write(value)),
    read: (stored) => (stored === undefined ? undefined : read(stored)),
  };
}

/** Reads as something that may be changed, and writes something that need not be. */
export interface CollectionCodec<Written, Read extends Written> {
  readonly write: (value: Written) => unknown;
  readonly read: (stored: unknown) => Read;
}

/** An array without holes. */
export function list<T>({ write, read }: Codec<T>): CollectionCodec<readonly T[], T[]> {
  return {
    write: (values) => values.map((value) => write(value)),
    read: (stored) => (Array.isArray(stored) ? Array.from(stored, read) : fail("an array")),
  };
}

/** An array with holes. Reading takes time for its elements, not for its length. */
export function sparseList<T>(element: Codec<T>): Codec<T[]> {
  return {
    write: list(element).write,
    read: (stored) => {
      if (!Array.isArray(stored)) return fail("an array");
      if (stored.length > 2 ** 20) return fail("a shorter array");
      const values: T[] = [];
      for (const [at, each] of Object.entries(stored)) values[Number(at)] = element.read(each);
      return values;
    },
  };
}

/** An array of a fixed number of numbers. */
export function numbers<T extends readonly number[]>(length: T["length"]): Codec<T> {
  return plain(
    `${length} numbers`,
    (value): value is T =>
      Array.isArray(value) &&
      value.length === length &&
      [...value].every((each) => typeof each === "number"),
  );
}

/** A map, in the order of its entries. */
export function map<K, V>(
  key: Codec<K>,
  value: Codec<V>,
): CollectionCodec<ReadonlyMap<K, V>, Map<K, V>> {
  return {
    write: (all) => new Map([...all].map(([k, v]) => [key.write(k), value.write(v)])),
    read: (stored) =>
      stored instanceof Map
        ? new Map([...stored].map(([k, v]) => [key.read(k), value.read(v)]))
        : fail("a map"),
  };
}

/** An object. Adding or renaming a field of `T` does not compile until `fields` has it. */
export function record<T extends object>(fields: NoInfer<Fields<T>>): Codec<T> {
  const all = toEntries<T>(fields);
  return {
    write: (value) => {
      const stored: Record<string, unknown> = {};
      for (const [key, [name, codec]] of all) stored[name] = codec.write(value[key]);
      return stored;
    },
    read: (stored) => {
      const value: Partial<T> = {};
      for (const [key, [name, codec]] of all) value[key] = codec.read(fieldOf(stored, name));
      return toComplete(value);
    },
  };
}

/** One of several objects, which a field tells apart. It must be stored under the same name. */
export function union<Tag extends string, T extends Readonly<Record<Tag, string>>>(
  tag: Tag,
  kinds: { readonly [Kind in T[Tag]]: Codec<Extract<T, Readonly<Record<Tag, Kind>>>> },
): Codec<T> {
  const codecs = toCodecs<T>(kinds);
  const codecOf = (kind: unknown): Codec<T> => codecs.get(kind) ?? fail(`a known "${tag}"`);
  return {
    write: (value) => codecOf(value[tag]).write(value),
    read: (stored) => codecOf(fieldOf(stored, tag)).read(stored),
  };
}

/**
 * For an object that many records have alike. Equal ones are written as the same object, which the
 * encoding stores once, and are read as the same. It must hold only what JSON can.
 */
export function shared<T extends object>({ write, read }: Codec<T>): Codec<T> {
  const written = new Map<string, unknown>();
  const known = new WeakMap<object, T>();
  return {
    write: (value) => {
      const stored = write(value);
      const json = JSON.stringify(stored);
      if (written.size > 1_000) written.clear();
      if (!written.has(json)) written.set(json, stored);
      return written.get(json);
    },
    read: (stored) => {
      if (typeof stored !== "object" || stored === null) return fail("a record");
      const value = known.get(stored) ?? read(stored);
      known.set(stored, value);
      return value;
    },
  };
}

/** @throws TypeError unless it is an object. */
export function fieldOf(stored: unknown, name: string): unknown {
  if (typeof stored !== "object" || stored === null) return fail(`a record with "${name}"`);
  return Reflect.get(stored, name);
}

/** `Object.entries` forgets the type of the keys. */
function toEntries<T>(fields: Fields<T>): [keyof T, [string, Codec<T[keyof T]>]][] {
  return Object.entries(fields) as [keyof T, [string, Codec<T[keyof T]>]][];
}

/** For an object that got every field of its {@link Fields}, each checked by its codec. */
function toComplete<T>(value: Partial<T>): T {
  return value as T;
}

/** Each codec only gets values of its own kind. */
function toCodecs<T>(kinds: object): ReadonlyMap<unknown, Codec<T>> {
  return new Map(Object.entries(kinds)) as Map<unknown, Codec<T>>;
}

function fail(expected: string): never {
  throw new TypeError(`expected ${expected}`);
}
