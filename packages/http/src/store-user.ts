/**
 * Lets the store decide what a caller may do. A request gets a client of its own, which carries the
 * caller's token and never the program's password.
 *
 * The program's certificate needs more care: the store may require it for the connection, and takes
 * it for the user of calls without a token. So a program that has one serves only callers whose
 * token the store checks.
 */
import { codeOf } from "@quorate/platform";
import { type Credentials, credentialsOf } from "./credentials.ts";
import { HttpError } from "./http-error.ts";
import type { Access } from "./route.ts";

/** What {@link storeUser} needs of `@quorate/client`. */
export interface StoreClient<Self> {
  readonly hasCertificate: boolean;
  readonly auth: {
    authenticate(request: { name: string; password: string }): Promise<{ readonly token: string }>;
  };
  withToken(token: string | undefined): Self;
  close(): void;
}

/**
 * Admits users of the store, and anonymous callers where the store admits them. The handler gets a
 * client that acts as the caller.
 *
 * @param check - A call that the caller must be allowed to make. It runs before the body is read.
 */
export function storeUser<Client extends StoreClient<Client>>(
  own: Client,
  check: (client: Client) => Promise<unknown>,
): Access<Client> {
  return {
    name: "store user",
    admit: async (request, serve) => {
      let client: Client | undefined;
      try {
        const token = await tokenOf(own, credentialsOf(request));
        if (token === undefined && own.hasCertificate) throw new HttpError(401, certificateProblem);
        client = own.withToken(token);
        await check(client);
        await serve(client);
      } catch (error) {
        throw refusals.get(codeOf(error))?.() ?? error;
      } finally {
        client?.close();
      }
    },
  };
}

/**
 * The store's token for a caller; undefined if the caller is anonymous, as all are to a store
 * without users.
 */
async function tokenOf(
  own: StoreClient<unknown>,
  credentials: Credentials | undefined,
): Promise<string | undefined> {
  if (credentials === undefined) return undefined;
  if (credentials.kind === "password") return await signIn(own, credentials);
  if (!own.hasCertificate) return credentials.token;
  // A store without users would ignore the token. Every version says so to an attempt to sign in.
  try {
    await signIn(own, { user: "", password: "" });
    return undefined;
  } catch (error) {
    if (codeOf(error) === "authentication-failed") return credentials.token;
    throw error;
  }
}

async function signIn(
  { auth }: StoreClient<unknown>,
  { user, password }: { readonly user: string; readonly password: string },
): Promise<string | undefined> {
  try {
    return (await auth.authenticate({ name: user, password })).token;
  } catch (error) {
    if (codeOf(error) === "auth-not-enabled") return undefined;
    throw error;
  }
}

const certificateProblem =
  "The store knows its clients by certificates: send the name and password of one of its users, " +
  "or use quoratectl with a certificate of your own";

const wrongPassword = (): Error => new HttpError(401, "The user name or password is wrong");
const wrongToken = (): Error => new HttpError(401, "The token is invalid or has expired");

/** The HTTP error for each code of the client's errors that means a refusal. */
const refusals = new Map<unknown, () => Error>([
  ["user-empty", () => new HttpError(401, "The store has users: send a name and password")],
  ["authentication-failed", wrongPassword],
  ["no-password-user", wrongPassword],
  ["invalid-auth-token", wrongToken],
  ["auth-revision-old", wrongToken],
  ["permission-denied", () => new HttpError(403, "The store denies this user the permission")],
]);
