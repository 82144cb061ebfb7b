import { InvalidArgumentError } from "../errors.ts";

/**
 * Names a lease: its id, also as the decimal text that JSON has, or anything that has one, such as
 * a held lease, a grant, a session or a registration.
 */
export type LeaseReference =
  | bigint
  | `${bigint}`
  | { readonly id: bigint }
  | { readonly leaseId: bigint };

/** The id of a lease. @throws {@link InvalidArgumentError} for what names none. @internal */
export function toLeaseId(lease: LeaseReference): bigint {
  if (typeof lease === "bigint") return lease;
  const id: unknown =
    Reflect.get(Object(lease), "leaseId") ?? Reflect.get(Object(lease), "id") ?? lease;
  if (typeof id === "bigint") return id;
  if (typeof id === "string" && /^-?\d{1,19}$/.test(id)) return BigInt(id);
  if (typeof id === "number" && Number.isSafeInteger(id)) return BigInt(id);
  const given = lease instanceof Promise ? "a promise without await" : `this ${typeof lease}`;
  throw new InvalidArgumentError(
    `Cannot use ${given} as a lease: expected a lease, a grant, a session, or an id as a bigint`,
  );
}
