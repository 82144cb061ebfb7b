import type { IncomingMessage } from "node:http";

import { credentialsOf, HttpError } from "@quorate/http";
import { parseFields } from "@quorate/platform";

/**
 * M3's simple authentication: a proxy in front has checked who the user is and says so in headers.
 * The headers are believed, so nobody may reach the API without passing the proxy. They do not
 * stand in for the credentials that a store with users asks for.
 */
export interface SimpleAuth {
  /** Header with the user that the lists below allow or not. */
  readonly userIdHeader: string;
  /** Header with the name that changes are stored under. Without it, that is the user. */
  readonly originatorIdHeader: string;
  /** Who may read. @default everybody */
  readonly readers?: readonly string[];
  /** Who may change rules. @default everybody */
  readonly writers?: readonly string[];
}

/**
 * Whose request this is.
 *
 * @returns The name that a change is stored under.
 * @throws {@link HttpError} 401 if the headers are missing, 403 if the user may not do that.
 */
export function authorize(
  request: IncomingMessage,
  access: "read" | "write",
  auth: SimpleAuth | undefined,
): string {
  if (auth === undefined) {
    const credentials = credentialsOf(request);
    if (credentials === undefined) return "anonymous";
    return credentials.kind === "password" ? credentials.user : userOfToken(credentials.token);
  }
  const { headers } = request;
  const user = textOf(headers[auth.userIdHeader.toLowerCase()]);
  const originator = textOf(headers[auth.originatorIdHeader.toLowerCase()]) || user;
  if (originator === "") {
    const names = `${auth.userIdHeader} or ${auth.originatorIdHeader}`;
    throw new HttpError(401, `Cannot tell who you are: send the header ${names}`);
  }
  const allowed = access === "read" ? auth.readers : auth.writers;
  if (allowed !== undefined && !allowed.includes(user)) {
    const what = access === "read" ? "read" : "change";
    throw new HttpError(403, `User "${user}" may not ${what} rules`);
  }
  return originator;
}

/**
 * The user that a token names: a JWT in its claims, and Quorate's simple token after a `~`. The
 * store has verified the whole token. etcd's simple tokens name nobody.
 */
function userOfToken(token: string): string {
  const decode = (text: string): string => Buffer.from(text, "base64url").toString();
  const [, name] = /^[\w-]+~([\w-]+)$/.exec(token) ?? [];
  if (name !== undefined) return decode(name);
  const [, claims] = /^[^.]+\.([^.]+)\.[^.]+$/.exec(token) ?? [];
  const user = claims === undefined ? undefined : parseFields(decode(claims))["username"];
  return typeof user === "string" ? user : "unknown";
}

function textOf(header: string | readonly string[] | undefined): string {
  return typeof header === "string" ? header : (header?.[0] ?? "");
}
