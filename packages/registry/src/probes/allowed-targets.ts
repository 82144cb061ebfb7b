import { BlockList, isIP } from "node:net";
import type { Probe } from "../definitions.ts";
import { NameLookups } from "./name-lookups.ts";

/** Where clouds serve credentials; checks reach these only if an operator names them. */
const reserved = ["169.254.0.0/16", "fe80::/10", "fd00:ec2::254", "100.100.100.200"];

/**
 * The addresses that health checks may call. A host name is resolved at each probe, and the probe
 * connects only to those of its addresses that are allowed.
 */
export class AllowedTargets {
  /** The name look-ups that all probes with these allowed networks share. */
  readonly lookups: NameLookups = new NameLookups();
  readonly #networks = new BlockList();
  /** Whether the networks are the forbidden ones. */
  readonly #isInverted: boolean;

  /**
   * @param networks - Addresses and CIDR ranges. None: all but the link-local and metadata
   *   addresses.
   * @throws RangeError for one that is neither.
   */
  constructor(networks: readonly string[]) {
    this.#isInverted = networks.length === 0;
    for (const network of this.#isInverted ? reserved : networks) {
      const [, address = "", bits] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(network) ?? [];
      const maxBits = isIP(address) === 4 ? 32 : 128;
      if (isIP(address) === 0 || Number(bits) > maxBits)
        throw new RangeError(`expected an address or a range such as 10.0.0.0/8, not "${network}"`);
      this.#networks.addSubnet(address, Number(bits ?? maxBits), familyOf(address));
    }
  }

  /** Why a probe's target is not allowed, as far as that is known without a name look-up. */
  refusalOf(given: Probe): string | undefined {
    const probe = given.kind === "external" ? given.runs : given;
    if (probe === undefined || !("url" in probe || "address" in probe)) return undefined;
    const host =
      probe.kind === "http" ? hostOf(new URL(probe.url)) : splitAddress(probe.address).host;
    return isIP(host) === 0 || this.#allows(host) ? undefined : refusal(host);
  }

  /** The addresses of a host that may be called. @throws If it has none. */
  async resolve(host: string): Promise<readonly { address: string; family: number }[]> {
    const all = await this.lookups.resolve(host);
    const allowed = all.filter(({ address }) => this.#allows(address));
    if (allowed.length === 0) throw new Error(refusal(all[0]?.address ?? host));
    return allowed;
  }

  #allows(address: string): boolean {
    return this.#networks.check(address.replace(/%.*/, ""), familyOf(address)) !== this.#isInverted;
  }
}

/** The host of a URL, without the brackets of an IPv6 address. */
export function hostOf({ hostname }: { readonly hostname: string }): string {
  return hostname.replace(/^\[|\]$/g, "");
}

/** Splits `host:port`. An empty host means `localhost`. */
export function splitAddress(address: string): { readonly host: string; readonly port: number } {
  const colon = address.lastIndexOf(":");
  const host = hostOf({ hostname: address.slice(0, colon) });
  return { host: host || "localhost", port: Number(address.slice(colon + 1)) };
}

function familyOf(address: string): "ipv4" | "ipv6" {
  return address.includes(":") ? "ipv6" : "ipv4";
}

function refusal(address: string): string {
  return `checks may not call ${address}; see --check-allowed-networks of the agent`;
}
