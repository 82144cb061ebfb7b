/** How an agent describes itself to Consul's clients. */
import type { StandIn } from "@quorate/registry";
import type { AgentOptions } from "./options.ts";

/** The ports in use. */
export interface Ports {
  readonly httpPort: number;
  readonly dnsPort: number;
}

/** What Nomad reads of `agent/self` to find its host's DNS. */
export function debugConfigOf(
  { dnsAddress: { host }, dnsZone, listenTls }: AgentOptions,
  { httpPort, dnsPort }: Ports,
): Readonly<Record<string, unknown>> {
  const address = `${host.includes(":") ? `[${host}]` : host}:${dnsPort}`;
  return {
    HTTPPort: listenTls === undefined ? httpPort : -1,
    HTTPSPort: listenTls === undefined ? -1 : httpPort,
    DNSPort: dnsPort,
    DNSAddrs: [`tcp://${address}`, `udp://${address}`],
    DNSDomain: dnsZone.replace(/\.?$/, "."),
  };
}

/** Scripts and probes ask for the service `consul` to find the API, or to see that DNS works. */
export function ownInstanceOf(
  { node, httpAddress: { host } }: AgentOptions,
  { httpPort }: Ports,
): StandIn {
  const isEverywhere = /^[0.:]*$/.test(host);
  // By default, Traefik would open a route to any service, and so to this API.
  const tags = ["traefik.enable=false"];
  return { node, service: "consul", address: isEverywhere ? "" : host, port: httpPort, tags };
}
