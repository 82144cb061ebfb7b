import { unescape } from "node:querystring";
import { redactUrl } from "@quorate/platform";

/** Who takes the results, by Prometheus' remote write, and how to reach it. */
export interface Receiver {
  /**
   * Such as `http://prometheus:9090/api/v1/write`. A user and a password in it are sent as basic
   * authentication.
   */
  readonly url: string;
  /** Sent with each request, such as `X-Scope-OrgID`. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly basicAuth?: { readonly user: string; readonly password: string };
  readonly bearerToken?: string;
  /** Read again every few seconds, as are the files of {@link ReceiverTls}. */
  readonly bearerTokenFile?: string;
  readonly tls?: ReceiverTls;
  /** How long a request may take. @default 30,000 */
  readonly timeoutMillis?: number;
  /** How many requests, and connections, there are at a time. @default 4 */
  readonly parallelRequests?: number;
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
  const { url, tls, basicAuth, bearerToken, bearerTokenFile } = receiver;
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
  const logins = [parsed?.username || undefined, basicAuth, bearerToken, bearerTokenFile];
  if (logins.filter((each) => each !== undefined).length > 1) {
    fail("it has several credentials, expected a user, a token or a file with a token");
  }
  if ((tls?.certFile === undefined) !== (tls?.keyFile === undefined)) {
    fail("expected a certificate together with its key");
  }
  if (!(timeoutMillis > 0)) fail(`the timeout is ${timeoutMillis} ms, expected more than 0`);
  if (!Number.isInteger(parallelRequests) || parallelRequests < 1) {
    fail(`there are ${parallelRequests} requests at a time, expected 1 or more`);
  }
}

/** A text of the receiver, such as an error that repeats the request, without the credentials. */
export function withoutSecrets(text: string, receiver: Receiver, authorization = ""): string {
  const { password, search, searchParams } = new URL(receiver.url);
  const secrets = [
    ...[authorization.replace(/^\w+ /, ""), receiver.basicAuth?.password ?? ""],
    ...[search.slice(1), password, unescape(password), ...searchParams.values()],
    ...Object.values(receiver.headers ?? {}),
  ];
  // Shorter values are no secrets, and would be found in every word.
  return secrets
    .filter((secret) => secret.length >= 6)
    .reduce((shown, secret) => shown.replaceAll(secret, "xxxxx"), text);
}
