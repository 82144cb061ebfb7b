/**
 * Codecs that convert objects in memory to stored records of plain data, and back. A record has
 * field names of its own and only the declared fields. Reading checks the type of each field.
 */

/** Converts values of one type to their stored form and back. */
export interface Codec<T> {
  readonly write: (value: T) => unknown;
  /** @throws TypeError if the stored value has another shape. */
  readonly read: (stored: unknown) => T;
}

/** A table that gives each field of an object its stored name and its codec. */
export type Fields<T> = { readonly [Key in keyof Required<T>]: readonly [string, Codec<T[Key]>] };

/** The codec of any double, NaN and the infinities included. */
export const number: Codec<number> = plain("a number", (value) => typeof value === "number");
export const text: Codec<string> = plain("a string", (value) => typeof value === "string");
export const boolean: Codec<boolean> = plain("a boolean", (value) => typeof value === "boolean");
/** The codec of a byte array, which is not copied. */
export const bytes: Codec<Uint8Array> = plain("bytes", (value) => value instanceof Uint8Array);

/** A codec that stores a value unchanged, and checks it with `fits` when reading. */
export function plain<T>(expected: string, fits: (value: unknown) => value is T): Codec<T> {
  return { write: (value) => value, read: (stored) => (fits(stored) ? stored : fail(expected)) };
}

/** A codec for a fixed set of strings. It does not compile for a type that has further values. */
export function oneOf<const T extends string>(...names: readonly T[]): Codec<T> {
  const known = new Set<unknown>(names);
  return plain(`one of ${names.join(", ")}`, (value): value is T => known.has(value));
}

/** Extends a codec to allow `undefined`. */
export function optional<T>({ write, read }: Codec<T>): Codec<T | undefined> {
  return {
    write: (value) => (value === undefined ? undefined : write(value)),
    read: (stored) => (stored === undefined ? undefined : read(stored)),
  };
}

/** A field that earlier releases did not write, and that reads as `fallback` in their records. */
export function orElse<T>({ write, read }: Codec<T>, fallback: T): Codec<T> {
  return { write, read: (stored) => (stored === undefined ? fallback : read(stored)) };
}

/** A codec that writes a read-only collection and reads a mutable one. */
export interface CollectionCodec<Written, Read extends Written> {
  readonly write: (value: Written) => unknown;
  readonly read: (stored: unknown) => Read;
}

/** The codec of an array without holes. */
export function list<T>({ write, read }: Codec<T>): CollectionCodec<readonly T[], T[]> {
  return {
    write: (values) => values.map((value) => write(value)),
    read: (stored) => (Array.isArray(stored) ? Array.from(stored, read) : fail("an array")),
  };
}

/** The codec of an array with holes. Reading visits only the elements that are present. */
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

/** The codec of a tuple of `length` numbers. */
export function numbers<T extends readonly number[]>(length: T["length"]): Codec<T> {
  return plain(
    `${length} numbers`,
    (value): value is T =>
      Array.isArray(value) &&
      value.length === length &&
      [...value].every((each) => typeof each === "number"),
  );
}

/** The codec of a map. It keeps the order of the entries. */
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

/**
 * The codec of an object. After a change to the fields of `T`, it compiles only once `fields`
 * matches.
 */
export function record<T extends object>(fields: NoInfer<Fields<T>>): Codec<T> {
  const all = toEntries<T>(fields).map(([key, [name, codec]]) => ({ key, name, codec }));
  return {
    write: (value) => {
      const stored: Record<string, unknown> = {};
      for (const { key, name, codec } of all) {
        // A field that is absent reads as undefined.
        const field = codec.write(value[key]);
        if (field !== undefined) stored[name] = field;
      }
      return stored;
    },
    read: (stored) => {
      const value: Partial<T> = {};
      for (const { key, name, codec } of all) value[key] = codec.read(fieldOf(stored, name));
      return toComplete(value);
    },
  };
}

/** The codec of a discriminated union. The field `tag` must be stored under its own name. */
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
 * The codec of an object that is equal in many records, and whose fields never change. Equal values
 * are written as one object, which the serializer stores only once, and are read back as one
 * object. The stored form must be JSON data.
 */
export function shared<T extends object>(fields: NoInfer<Fields<T>>): Codec<T> {
  const { write, read } = record<T>(fields);
  const keys = toEntries<T>(fields).map(([key]) => key);
  let last: { readonly values: readonly unknown[]; readonly stored: unknown } | undefined;
  const written = new Map<string, unknown>();
  const known = new WeakMap<object, T>();
  return {
    write: (value) => {
      // Most records follow one with the very same fields.
      if (last !== undefined && keys.every((key, at) => value[key] === last?.values[at]))
        return last.stored;
      const stored = write(value);
      const json = JSON.stringify(stored);
      if (written.size > 1_000) written.clear();
      if (!written.has(json)) written.set(json, stored);
      last = { values: keys.map((key) => value[key]), stored: written.get(json) };
      return last.stored;
    },
    read: (stored) => {
      if (typeof stored !== "object" || stored === null) return fail("a record");
      const value = known.get(stored) ?? read(stored);
      known.set(stored, value);
      return value;
    },
  };
}

/** Reads one field of a stored record. @throws TypeError if `stored` is not an object. */
export function fieldOf(stored: unknown, name: string): unknown {
  if (typeof stored !== "object" || stored === null) return fail(`a record with "${name}"`);
  return Reflect.get(stored, name);
}

/** `Object.entries` with the type of the keys preserved. */
function toEntries<T>(fields: Fields<T>): [keyof T, [string, Codec<T[keyof T]>]][] {
  return Object.entries(fields) as [keyof T, [string, Codec<T[keyof T]>]][];
}

/** Casts an object whose fields have all been read, and checked, by their codecs. */
function toComplete<T>(value: Partial<T>): T {
  return value as T;
}

/**
 * Indexes a union's codecs by tag. The cast is safe because each gets only values with its own tag.
 */
function toCodecs<T>(kinds: object): ReadonlyMap<unknown, Codec<T>> {
  return new Map(Object.entries(kinds)) as Map<unknown, Codec<T>>;
}

function fail(expected: string): never {
  throw new TypeError(`expected ${expected}`);
}
