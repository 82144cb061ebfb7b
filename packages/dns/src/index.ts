export { DnsServer } from "./dns-server.ts";
export type { Recursor } from "./recursors.ts";
