/** What JSON can hold. */
export type Plain = string | number | boolean | readonly Plain[] | PlainObject;

/** An object of JSON; keys without a value are left out. */
export interface PlainObject {
  readonly [key: string]: Plain | undefined;
}

/** How rules are written. */
export interface PlainOptions {
  /**
   * Whether to include the ids of the stored rules, so that a rule can be renamed. @default false
   */
  readonly ids?: boolean;
}

/** Leaves out the keys without a value. */
export function withoutEmpty(object: PlainObject): PlainObject {
  return Object.fromEntries(Object.entries(object).filter(([, value]) => value !== undefined));
}
