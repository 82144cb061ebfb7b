import { unescape } from "node:querystring";
import { proxyFor, type Reach, reachProblem } from "@quorate/http";
import { redactUrl } from "@quorate/platform";
import { convertedPolicy, type Destination } from "../model/destination.ts";

// An import of this module would load all of `fetch` too, in Node 22 and later.
const { validateHeaderName, validateHeaderValue } = process.getBuiltinModule("node:http");

/** A remote-write endpoint that gets the results, and the settings for reaching it. */
export interface Receiver extends Reach {
  /**
   * The endpoint, such as `http://prometheus:9090/api/v1/write`. A user and a password in the URL
   * are sent as basic authentication.
   */
  readonly url: string;
  /** A name that distinguishes receivers with the same URL. */
  readonly name?: string;
  /**
   * Extra headers for each request. An `X-Scope-OrgID` here applies only to samples without a
   * tenant.
   */
  readonly headers?: Readonly<Record<string, string>>;
  readonly basicAuth?: { readonly user: string; readonly password: string };
  readonly basicAuthFile?: { readonly user: string; readonly passwordFile: string };
  readonly bearerToken?: string;
  /** A file with the bearer token. Like all files here, it is read again every few seconds. */
  readonly bearerTokenFile?: string;
  readonly tls?: ReceiverTls;
  /** How long a request may take. @default 30,000 */
  readonly timeoutMillis?: number;
  /**
   * The most concurrent requests, and so connections. Failing tenants share as many again.
   * @default 4
   */
  readonly parallelRequests?: number;
  /**
   * The receiver gets only results with one of these storage policies, written as by
   * `formatStoragePolicy`. By default it gets the results of each rule's finest window.
   */
  readonly storagePolicies?: readonly string[];
  /**
   * Whether the receiver gets pass-through samples. @default true unless it has storage policies
   */
  readonly originals?: boolean;
  /**
   * The tenants whose samples the receiver gets; "" stands for samples without a tenant.
   * @default all
   */
  readonly tenants?: readonly string[];
  /**
   * If set, the tenant is sent in a label of this name instead of the header `X-Scope-OrgID`; with
   * "none", only in the header. By default it is sent in the header, and also in the label
   * `x_scope_orgid` unless the receiver is known to keep tenants apart.
   */
  readonly tenantLabel?: string;
  /**
   * The version of remote write. With `auto`, 2.0 is used where it helps and works. @default "auto"
   */
  readonly protocol?: "auto" | "1.0" | "2.0";
}

/** The header that names the tenant of a request, as in Mimir and Cortex. */
export const tenantHeader = "X-Scope-OrgID";

/**
 * Whether a receiver gets the samples with this destination, given its tenants and storage
 * policies.
 */
export function isMeantFor(
  receiver: Receiver,
  destination: Destination,
  isPassThrough: boolean,
): boolean {
  const { tenants, storagePolicies, originals = storagePolicies === undefined } = receiver;
  if (tenants?.includes(destination.tenant) === false) return false;
  if (isPassThrough || destination.storagePolicies.includes(convertedPolicy)) return originals;
  if (storagePolicies === undefined) return destination.isFinest;
  return destination.storagePolicies.some((policy) => storagePolicies.includes(policy));
}

/**
 * The key under which a receiver's progress is recorded: its URL without the password, plus its
 * name. The user and the query are kept, because many services identify tenants by them. The store
 * gets only their hash; see `progress.ts`.
 */
export function receiverName({ url, name }: Receiver): string {
  const parsed = new URL(url);
  parsed.password = "";
  if (name !== undefined) parsed.hash = name;
  return parsed.href;
}

/** The receiver's name in logs, the status and metrics. It has no credentials. */
export function shownName({ url, name }: Receiver): string {
  return name === undefined ? redactUrl(url) : `${redactUrl(url)} (${name})`;
}

/** The TLS settings for a receiver. All files are in PEM format. */
export interface ReceiverTls {
  /** The CA certificates that verify the receiver. @default those that Node trusts */
  readonly caFile?: string;
  readonly certFile?: string;
  readonly keyFile?: string;
  /** The name in the receiver's certificate. @default the host of the URL */
  readonly serverName?: string;
  /** Whether to accept any certificate. @default false */
  readonly skipVerify?: boolean;
}

/**
 * Validates a receiver's settings. @throws Error that says what is wrong and what would be right.
 */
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
    // A comma in a password splits a list of URLs, so an invalid URL may end in half a password.
    // Hide it.
    const shown =
      parsed === undefined ? redactUrl(url).replace(/:(?!\/\/).*/s, ":…") : redactUrl(url);
    throw new Error(`Cannot send to receiver "${shown}": ${problem}`);
  };
  if (parsed?.protocol !== "http:" && parsed?.protocol !== "https:") {
    return fail(
      "expected a URL such as http://prometheus:9090/api/v1/write; write a comma in it as %2C",
    );
  }
  const problem = reachProblem(parsed, receiver);
  if (problem !== undefined) fail(problem);
  const logins = [
    receiver.sigv4 ?? receiver.oauth2,
    parsed.username || undefined,
    basicAuth,
    basicAuthFile,
    bearerToken,
    bearerTokenFile,
    Object.keys(headers).find((name) => /^authorization$/i.test(name)),
  ];
  if (logins.filter((each) => each !== undefined).length > 1) {
    fail(
      "it has several credentials, expected only one of a user, a token, a file with a token, sigv4, oauth2 and the header Authorization",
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

/** Masks the receiver's credentials in a text from it, such as an error that echoes the request. */
export function withoutSecrets(text: string, receiver: Receiver, authorization = ""): string {
  const { password, search, searchParams } = new URL(receiver.url);
  const [scheme, token = ""] = authorization.split(" ");
  const pair = scheme === "Basic" ? Buffer.from(token, "base64").toString() : "";
  const proxy = proxyFor(new URL(receiver.url), receiver);
  const proxyLogin = proxy?.username ? unescape(`${proxy.username}:${proxy.password}`) : "";
  const secrets = [
    ...[Buffer.from(proxyLogin).toString("base64"), unescape(proxy?.password ?? "")],
    ...[authorization.replace(/^\w+ /, ""), pair.slice(pair.indexOf(":") + 1)],
    ...[search.slice(1), password, unescape(password), ...searchParams.values()],
    ...Object.values(receiver.headers ?? {}),
  ];
  // Values under six characters are hardly secrets, and masking them would garble ordinary words.
  return secrets
    .filter((secret) => secret.length >= 6)
    .reduce((shown, secret) => shown.replaceAll(secret, "xxxxx"), text);
}
