import { validateHeaderName, validateHeaderValue } from "node:http";
import { unescape } from "node:querystring";
import { redactUrl } from "@quorate/platform";
import { convertedPolicy, type Destination } from "../model/destination.ts";

/** Who takes the results, by Prometheus' remote write, and how to reach it. */
export interface Receiver {
  /**
   * Such as `http://prometheus:9090/api/v1/write`. A user and a password in it are sent as basic
   * authentication.
   */
  readonly url: string;
  /** Tells it from other receivers with the same URL. */
  readonly name?: string;
  /** Sent with each request. An `X-Scope-OrgID` among them is that of samples without a tenant. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly basicAuth?: { readonly user: string; readonly password: string };
  readonly basicAuthFile?: { readonly user: string; readonly passwordFile: string };
  readonly bearerToken?: string;
  /** Read again every few seconds, as are all other files. */
  readonly bearerTokenFile?: string;
  readonly tls?: ReceiverTls;
  /** How long a request may take. @default 30,000 */
  readonly timeoutMillis?: number;
  /** How many requests, and connections, there are at a time. @default 4 */
  readonly parallelRequests?: number;
  /** It gets the results with one of these, as `formatStoragePolicy` prints them. @default the finest */
  readonly storagePolicies?: readonly string[];
  /** Whether it gets samples that are passed on. @default true unless it has storage policies */
  readonly originals?: boolean;
  /** It gets only these tenants; an empty text stands for none. @default all */
  readonly tenants?: readonly string[];
  /** A label that gets the tenant, instead of the header. */
  readonly tenantLabel?: string;
}

/** Names the tenant of a request, as for Mimir and Cortex. */
export const tenantHeader = "X-Scope-OrgID";

/** Whether a receiver gets what has this destination. */
export function isMeantFor(
  receiver: Receiver,
  destination: Destination,
  isOriginal: boolean,
): boolean {
  const { tenants, storagePolicies, originals = storagePolicies === undefined } = receiver;
  if (tenants?.includes(destination.tenant) === false) return false;
  if (isOriginal || destination.storagePolicies.includes(convertedPolicy)) return originals;
  if (storagePolicies === undefined) return destination.isFinest;
  return destination.storagePolicies.some((policy) => storagePolicies.includes(policy));
}

/**
 * What its progress is recorded under: its URL without the password, since many services tell tenants
 * by the user or the query, and its name.
 */
export function receiverName({ url, name }: Receiver): string {
  const parsed = new URL(url);
  parsed.password = "";
  if (name !== undefined) parsed.hash = name;
  return parsed.href;
}

/** What the log, the status and metrics call it. */
export function shownName({ url, name }: Receiver): string {
  return name === undefined ? redactUrl(url) : `${redactUrl(url)} (${name})`;
}

/** Files are in PEM. */
export interface ReceiverTls {
  /** Who signs the receiver's certificate. @default those that Node trusts */
  readonly caFile?: string;
  readonly certFile?: string;
  readonly keyFile?: string;
  /** The name in the receiver's certificate. @default the host of the URL */
  readonly serverName?: string;
  /** Takes any certificate. @default false */
  readonly skipVerify?: boolean;
}

/** @throws Error that says what is wrong and what would be right. */
export function checkReceiver(receiver: Receiver): void {
  const {
    url,
    tls,
    basicAuth,
    basicAuthFile,
    bearerToken,
    bearerTokenFile,
    headers = {},
  } = receiver;
  const { timeoutMillis = 1, parallelRequests = 1 } = receiver;
  const parsed = URL.canParse(url) ? new URL(url) : undefined;
  const fail = (problem: string): never => {
    // A comma in a password cuts a list of URLs there.
    const shown =
      parsed === undefined ? redactUrl(url).replace(/:(?!\/\/).*/s, ":…") : redactUrl(url);
    throw new Error(`Cannot send to receiver "${shown}": ${problem}`);
  };
  if (parsed?.protocol !== "http:" && parsed?.protocol !== "https:") {
    fail("expected a URL such as http://prometheus:9090/api/v1/write; write a comma in it as %2C");
  }
  const logins = [
    parsed?.username || undefined,
    basicAuth,
    basicAuthFile,
    bearerToken,
    bearerTokenFile,
    Object.keys(headers).find((name) => /^authorization$/i.test(name)),
  ];
  if (logins.filter((each) => each !== undefined).length > 1) {
    fail(
      "it has several credentials, expected only one of a user, a token, a file with a token and the header Authorization",
    );
  }
  if (bearerToken?.trim() === "") fail("its token is empty, expected one or no such setting");
  if ((tls?.certFile === undefined) !== (tls?.keyFile === undefined)) {
    fail("expected a certificate together with its key");
  }
  for (const [name, value] of Object.entries(headers)) {
    try {
      validateHeaderName(name);
      validateHeaderValue(name, value);
    } catch {
      fail("a header has characters that HTTP does not allow");
    }
    if (ownHeaders.test(name))
      fail(`the header ${name} belongs to the protocol, and cannot be set`);
  }
  if (!/^(?!__)[a-zA-Z_]\w*$/.test(receiver.tenantLabel ?? "tenant")) {
    fail(`the tenant label is "${receiver.tenantLabel}", expected a name such as "tenant"`);
  }
  if (!(timeoutMillis > 0)) fail(`the timeout is ${timeoutMillis} ms, expected more than 0`);
  if (!Number.isInteger(parallelRequests) || parallelRequests < 1) {
    fail(`there are ${parallelRequests} requests at a time, expected 1 or more`);
  }
}

const ownHeaders = /^(content-(encoding|length|type)|transfer-encoding)$/i;

/** A text of the receiver, such as an error that repeats the request, without the credentials. */
export function withoutSecrets(text: string, receiver: Receiver, authorization = ""): string {
  const { password, search, searchParams } = new URL(receiver.url);
  const [scheme, token = ""] = authorization.split(" ");
  const pair = scheme === "Basic" ? Buffer.from(token, "base64").toString() : "";
  const secrets = [
    ...[authorization.replace(/^\w+ /, ""), pair.slice(pair.indexOf(":") + 1)],
    ...[search.slice(1), password, unescape(password), ...searchParams.values()],
    ...Object.values(receiver.headers ?? {}),
  ];
  // Shorter values are no secrets, and would be found in every word.
  return secrets
    .filter((secret) => secret.length >= 6)
    .reduce((shown, secret) => shown.replaceAll(secret, "xxxxx"), text);
}
