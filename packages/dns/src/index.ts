export { DnsServer } from "./dns-server.ts";
export type { DnsOptions } from "./responder.ts";
