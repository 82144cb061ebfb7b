/**
 * Whom a certificate identifies, by the rules of Go's `crypto/x509` and of etcd. Node's own rules
 * differ: it takes the common name for a host name, and accepts wildcards such as `db*.example`.
 */
import { lookup, lookupService } from "node:dns/promises";
import { BlockList, isIP } from "node:net";
import type { PeerCertificate } from "node:tls";
import { CertificateError } from "./certificate-error.ts";
import { readCertificateFields, type CertificateFields } from "./certificate-fields.ts";

/** The names and addresses that a certificate is valid for. */
export type AlternativeNames = Pick<CertificateFields, "dnsNames" | "ipAddresses">;

/** DNS, as {@link checkCaller} needs it. A lookup may reject. */
export interface Resolver {
  namesOf(address: string): Promise<readonly string[]>;
  addressesOf(name: string): Promise<readonly string[]>;
}

/** The common name of a certificate, the last if there are several; undefined if it has none. */
export function commonName(certificate: Partial<PeerCertificate>): string | undefined {
  const names: readonly unknown[] = [certificate.subject?.CN].flat();
  const name = names.at(-1);
  return typeof name === "string" ? name : undefined;
}

/** Whether a certificate with these names is valid for a host name or an IP address. */
export function isValidFor({ dnsNames, ipAddresses }: AlternativeNames, host: string): boolean {
  const address = host.replace(/^\[(.*)\]$/, "$1");
  if (isIP(address) !== 0) return includesAddress(ipAddresses, address);
  const name = host.toLowerCase().replace(/\.$/, "");
  const wildcard = name.replace(/^[^.]+/, "*");
  return dnsNames.some((each) => [name, wildcard].includes(each.toLowerCase()));
}

/**
 * Returns an error unless the certificate is for `host`. It fits the option of `tls.connect` with
 * this name.
 */
export function checkServerIdentity(host: string, certificate: PeerCertificate): Error | undefined {
  try {
    const names = readCertificateFields(certificate.raw);
    if (isValidFor(names, host)) return undefined;
    const error = new CertificateError(`The server's certificate ${mismatch(names, host)}`);
    return Object.assign(error, { code: "ERR_TLS_CERT_ALTNAME_INVALID" });
  } catch (error) {
    if (error instanceof CertificateError) return error;
    throw error;
  }
}

/**
 * Checks that a certificate belongs to the address that presented it: it lists the address, a name
 * that resolves to it, or the name that it resolves to. A certificate that lists nothing passes.
 *
 * @returns Why it does not; undefined if it does.
 */
export async function checkCaller(
  names: AlternativeNames,
  address: string,
  resolver: Resolver = systemResolver,
): Promise<string | undefined> {
  const { dnsNames, ipAddresses } = names;
  if (dnsNames.length + ipAddresses.length === 0) return undefined;
  if (includesAddress(ipAddresses, address)) return undefined;
  const caller = address.replace(/^::ffff:(?=\d+\.)/, "");
  const none = (): readonly string[] => [];
  // One at a time, since lookups occupy the threads that also write to the disk.
  for (const name of dnsNames.filter((each) => !each.startsWith("*."))) {
    if (includesAddress(await resolver.addressesOf(name).catch(none), caller)) return undefined;
  }
  const found = dnsNames.length === 0 ? [] : await resolver.namesOf(caller).catch(none);
  const isListed = (name: string): boolean =>
    dnsNames.some((each) => (each.startsWith("*.") ? name.endsWith(each.slice(1)) : name === each));
  if (found.some((name) => isListed(name.replace(/\.$/, "")))) return undefined;
  return `its certificate ${mismatch(names, caller)}`;
}

const systemResolver: Resolver = {
  namesOf: async (address) => [(await lookupService(address, 0)).hostname],
  addressesOf: async (name) => (await lookup(name, { all: true })).map(({ address }) => address),
};

/** An IPv4 address equals its IPv6 form, `::ffff:10.0.0.1`. */
function includesAddress(addresses: readonly string[], address: string): boolean {
  const familyOf = (each: string): "ipv4" | "ipv6" => (isIP(each) === 4 ? "ipv4" : "ipv6");
  const list = new BlockList();
  for (const each of addresses) list.addAddress(each, familyOf(each));
  return list.check(address, familyOf(address));
}

function mismatch({ dnsNames, ipAddresses }: AlternativeNames, host: string): string {
  const listed = [...dnsNames, ...ipAddresses].join(", ").replace(/[^ -~]/g, "?");
  return listed === ""
    ? `has no subject alternative name, expected ${host}; the common name does not count`
    : `is valid for ${listed}, not for ${host}`;
}
