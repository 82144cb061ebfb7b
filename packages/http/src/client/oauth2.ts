/** Gets a token by OAuth 2's client credentials grant. */
import { readFile } from "node:fs/promises";
import { decodeSecret, parseFields, redactUrl } from "@quorate/platform";
import { exchange, readText } from "./exchange.ts";
import { connectionReason, reasonOf } from "./failure.ts";
import type { Credential, OAuth2, Reach } from "./reach.ts";

/** The life of a token whose issuer names none. */
const defaultLifeSeconds = 600;
const responseBytesMax = 1024 * 1024;
/** The codes of RFC 6749, section 5.2. The rest of an error may echo the secret. */
const errorCode =
  /^(invalid_(request|client|grant|scope)|unauthorized_client|unsupported_grant_type)$/;

/** Asks the issuer for a token. @throws Error without secrets. */
export async function obtainToken(
  { tokenUrl, clientId, clientSecret = "", clientSecretFile, scopes = [], endpointParams }: OAuth2,
  reach: Reach,
  limit: AbortSignal,
): Promise<Credential> {
  const fail = (problem: string): never => {
    throw new Error(`there is no token from ${redactUrl(tokenUrl)}: ${problem}`);
  };
  const secret = clientSecretFile === undefined ? clientSecret : await read(clientSecretFile, fail);
  const form = {
    grant_type: "client_credentials",
    ...(scopes.length > 0 && { scope: scopes.join(" ") }),
    ...endpointParams,
  };
  const ask = (fields: object, headers: object): ReturnType<typeof post> =>
    post(new URL(tokenUrl), reach, { ...form, ...fields }, headers, limit).catch((error: unknown) =>
      fail(connectionReason(error)),
    );
  const login = Buffer.from([clientId, secret].map(encodeURIComponent).join(":"));
  let { status, text } = await ask({}, { authorization: `Basic ${login.toString("base64")}` });
  // As in Prometheus: some issuers take the secret only in the body.
  if (status >= 400 && status <= 403)
    ({ status, text } = await ask({ client_id: clientId, client_secret: secret }, {}));
  // As in Go's client: some issuers respond with a form, or with 201.
  const isJson = text.trimStart().startsWith("{");
  const fields = isJson ? parseFields(text) : Object.fromEntries(new URLSearchParams(text.trim()));
  const { access_token: token, expires_in: seconds, error } = fields;
  const code = typeof error === "string" && errorCode.test(error) ? ` (${error})` : "";
  if (status < 200 || status > 299) return fail(`it responds with ${status}${code}`);
  if (typeof token !== "string" || !/^[!-~]+$/.test(token))
    return fail("its response has none, expected JSON or a form with access_token");
  return {
    lifeMillis: (Number(seconds) > 0 ? Number(seconds) : defaultLifeSeconds) * 1_000,
    secrets: [token],
    headersFor: () => Promise.resolve({ authorization: `Bearer ${token}` }),
  };
}

async function read(path: string, fail: (problem: string) => never): Promise<string> {
  const bytes = await readFile(path).catch((error: unknown) =>
    fail(`the file "${path}" cannot be read: ${reasonOf(error)}`),
  );
  return decodeSecret(bytes).trimStart() || fail(`the file "${path}" is empty, expected a secret`);
}

/** Posts a form. A redirect is not followed, since it would take the secret elsewhere. */
async function post(
  url: URL,
  reach: Reach,
  form: Record<string, string>,
  own: object,
  signal: AbortSignal,
): Promise<{ readonly status: number; readonly text: string }> {
  const type = "application/x-www-form-urlencoded";
  const headers = { accept: "application/json", "content-type": type, ...own };
  const body = new URLSearchParams(form).toString();
  const response = await exchange({ url, method: "POST", headers, body, reach, signal });
  const { text, error } = await readText(response.body, responseBytesMax);
  if (error !== undefined) throw error;
  return { status: response.status, text };
}
