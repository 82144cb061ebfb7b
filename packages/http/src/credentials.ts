import type { IncomingMessage } from "node:http";
import { HttpError } from "./http-error.ts";

/** How a caller proves to be a user of the store. */
export type Credentials =
  | { readonly kind: "password"; readonly user: string; readonly password: string }
  | { readonly kind: "token"; readonly token: string };

/**
 * Reads the `Authorization` header: basic authentication, or a token of the store, with or without
 * `Bearer`.
 *
 * @returns Undefined for an anonymous caller.
 * @throws {@link HttpError} 401 if the header is none of these.
 */
export function credentialsOf({ headers }: IncomingMessage): Credentials | undefined {
  const { authorization = "" } = headers;
  if (authorization === "") return undefined;
  // A token is one word: the store would take "Bearer " for none, and go by the certificate.
  const [, scheme = "bearer", value] = /^(?:(\w+) +)?([\w.~+/=-]+)$/.exec(authorization) ?? [];
  if (value !== undefined && scheme.toLowerCase() === "bearer") {
    return { kind: "token", token: value };
  }
  const pair = Buffer.from(value ?? "", "base64").toString();
  const colon = pair.indexOf(":");
  if (scheme.toLowerCase() === "basic" && colon > 0) {
    return { kind: "password", user: pair.slice(0, colon), password: pair.slice(colon + 1) };
  }
  throw new HttpError(401, "Cannot read the Authorization header: expected Basic or Bearer");
}
