/**
 * Refuses settings for TLS that would not apply to the URLs that a member listens on. etcd starts
 * with them and warns, so that the port is open although its operator has closed it.
 */
import type { TextReader } from "../config/text-reader.ts";
import { isOnNetwork, isOpenToNetwork } from "../config/url-reach.ts";

/** How the flags of clients, and those of other members, begin. */
export type Side = "" | "peer-";

/** URLs to listen on, by the names of their flags. */
export type UrlsByFlag = Readonly<Record<string, readonly string[]>>;

/** The flags that accept only some of the certificates that the authorities have signed. */
export function narrowingFlagsOf(side: Side): readonly string[] {
  const whose = side || "client-";
  return [`${whose}cert-allowed-cn`, `${whose}cert-allowed-hostname`, `${whose}crl-file`];
}

/** Refuses each setting of one side that is meant to protect, and would not. */
export function checkProtection(reader: TextReader, side: Side, urls: UrlsByFlag): void {
  const isSet = (name: string): boolean =>
    /auth$|tls$/.test(name) ? reader.boolean(name) : reader.text(name) !== "";
  const authority = `${side}trusted-ca-file`;
  const demands = [`${side}client-cert-auth`, ...narrowingFlagsOf(side)].filter(isSet);
  if (!isSet(authority) && demands[0] !== undefined) {
    reader.refuse(
      demands[0],
      `expected --${authority} as well, with the authorities whose certificates count`,
    );
  }
  const [demand] = [...demands, ...[authority].filter(isSet)];
  const [encryption] = [`${side}cert-file`, `${side}auto-tls`].filter(isSet);
  // The ports for metrics serve no keys, and probes reach them without a certificate.
  const served = Object.entries(urls)
    .filter(([flag]) => flag !== "listen-metrics-urls")
    .flatMap(([flag, list]) => list.map((url) => ({ flag, url })));
  const secured = demand === undefined ? Object.values(urls).flat() : served.map(({ url }) => url);
  if (!secured.some((url) => url.startsWith("https:"))) {
    const unused = demand ?? encryption;
    const [first] = served;
    if (unused === undefined || first === undefined) return;
    const steps =
      side === "" ? "" : ' (for a running cluster, see "From http to https" in the manual)';
    reader.refuse(
      unused,
      `it applies only to https, and --${first.flag} has "${first.url}", which serves everybody ` +
        `without TLS; write ${secureFormOf(first.url)} there${steps}, or remove the settings for TLS`,
    );
    return;
  }
  // A cluster that moves to https needs the peers' authority while it still listens without TLS.
  const strict = side === "" ? demand : demands[0];
  if (strict === undefined || (side === "" && reader.boolean("require-users"))) return;
  for (const { flag, url } of served.filter((each) => isOpenToNetwork(each.url))) {
    const orUsers = side === "" ? ", or add --require-users, so that its callers must sign in" : "";
    reader.refuse(
      strict,
      `--${flag} also has "${url}", where anybody gets in without a certificate; ` +
        `remove that URL, or write ${secureFormOf(url)}${orUsers}`,
    );
  }
}

/** Refuses `require-users` beside a port at which anybody can act as a member. */
export function checkPeerPort(reader: TextReader, listenPeerUrls: readonly string[]): void {
  if (!reader.boolean("require-users") || reader.text("peer-trusted-ca-file") !== "") return;
  const url = listenPeerUrls.find(isOnNetwork);
  if (url === undefined) return;
  reader.refuse(
    "require-users",
    `at "${url}" of --listen-peer-urls, anybody could act as a member and read all keys; give the ` +
      'members certificates and --peer-trusted-ca-file (see "From http to https" in the manual)',
  );
}

function secureFormOf(url: string): string {
  return url.startsWith("http:") ? `"${url.replace("http:", "https:")}"` : "an https URL";
}
