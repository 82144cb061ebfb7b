/** The fields of an object from elsewhere, as far as they are what they should be. */
export class JsonFields {
  readonly #fields: ReadonlyMap<string, unknown>;

  /**
   * @param value - Anything; what is no object has no fields. Names may be written `num_shards` or
   *   `numShards`, as in protobuf's JSON.
   */
  constructor(value: unknown) {
    const fields = typeof value === "object" && value !== null ? Object.entries(value) : [];
    this.#fields = new Map(
      fields
        .filter(([, each]) => each !== null)
        .map(([name, each]) => [
          name.replace(/_([a-z])/g, (_, letter: string) => letter.toUpperCase()),
          each,
        ]),
    );
  }

  /** Undefined if there is none, or null. */
  get(name: string): unknown {
    return this.#fields.get(name);
  }

  /** Empty if there is none. */
  text(name: string): string {
    const value = this.get(name);
    return typeof value === "string" ? value : "";
  }

  /** Numbers may be given as texts, as protobuf's JSON has 64-bit ones; NaN for anything else. */
  number(name: string, absent: number = Number.NaN): number {
    const value = this.get(name) ?? absent;
    const isNumber = typeof value === "number" || (typeof value === "string" && value !== "");
    return isNumber ? Number(value) : Number.NaN;
  }

  /** The number of elements of a list, or of values of an object. */
  count(name: string): number {
    return this.#values(name).length;
  }

  /** The objects of a list, or those that are the values of an object. */
  objects(name: string): readonly JsonFields[] {
    return this.#values(name).map((each) => new JsonFields(each));
  }

  /** The texts of a list. */
  texts(name: string): readonly string[] {
    return this.#values(name).map((each) =>
      typeof each === "object" ? JSON.stringify(each) : String(each),
    );
  }

  #values(name: string): readonly unknown[] {
    const value = this.get(name);
    return typeof value === "object" && value !== null ? Object.values(value) : [];
  }
}
