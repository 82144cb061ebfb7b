/**
 * What the hosts of a fleet run and ask for. It follows from their numbers, so no process has to be
 * told.
 */
import type { ServiceDefinition } from "@quorate/registry";
import { checkOf, serviceOf } from "../../../packages/registry/test/definitions.ts";

export const instancesPerHost = 20;
const instancesPerService = 100;
/** The hosts with the lowest numbers ask for the popular service. */
export const maxSubscribers = 1_000;

/** Sorts after the names of the real agents, so that those are the deputies. */
export function nameOf(host: number): string {
  return `host-${String(host).padStart(5, "0")}`;
}

export function addressOf(host: number): string {
  return `10.1.${host >> 8}.${host & 255}`;
}

/**
 * Services have 100 instances, or one on each host of a smaller fleet. The first is the popular
 * one.
 */
function serviceAt(place: number, hosts: number): string {
  const count = Math.max(instancesPerHost, (hosts * instancesPerHost) / instancesPerService);
  return `service-${place % Math.ceil(count)}`;
}

const popularService: string = serviceAt(0, 1);

/** An instance with an HTTP check. Each `release` has other ids. */
export function instanceOf(
  host: number,
  slot: number,
  { hosts, release = 1 }: { readonly hosts: number; readonly release?: number },
): ServiceDefinition {
  const service = serviceAt(host * instancesPerHost + slot, hosts);
  const id = `${service}-${host}-${release}`;
  const port = 20_000 + 100 * release + slot;
  const check = checkOf(`service:${id}`, {
    timeoutMillis: 2_000,
    probe: {
      ...{ kind: "http", url: `http://${addressOf(host)}:${port}/health`, method: "GET" },
      ...{ headers: {}, body: "", followsRedirects: true },
      tls: { serverName: "", skipVerify: false },
    },
  });
  const meta = { version: `1.${release}.0` };
  return serviceOf(id, { service, port, tags: ["production", "http"], meta, checks: [check] });
}

/** The ten services that a host asks for. */
export function askedBy(host: number, hosts: number): readonly string[] {
  const others = Array.from({ length: 11 }, (_, at) => serviceAt(host * 11 + at, hosts));
  const popular = host < maxSubscribers ? [popularService] : [];
  return [...popular, ...others.filter((name) => name !== popularService)].slice(0, 10);
}
