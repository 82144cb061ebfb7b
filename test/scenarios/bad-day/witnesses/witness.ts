import { join } from "node:path";
import type { Day } from "../day.ts";
import type { History } from "../history.ts";
import type { Finding } from "../journal.ts";
import type { Program } from "../program.ts";

/** Clients that work all day and record what they see, and the checker of those records. */
export interface Witness {
  /** The packages of Debian that only this witness needs. */
  readonly packages?: readonly string[];
  /** Installs what Debian lacks, while there still is a network. */
  install?(): void;
  /** @param name - The source of its entries in the journal. */
  start(day: Day, name: string): void | Promise<void>;
  check(history: History, name: string): Finding[] | Promise<Finding[]>;
}

interface ClientOptions {
  readonly name: string;
  readonly host: string;
  readonly repeats?: boolean;
  readonly user?: "witness" | "guest";
}

/** The command that runs a TypeScript program of this folder. */
export function script(file: string): string[] {
  return [process.execPath, join(import.meta.dirname, file)];
}

/**
 * Runs a client on a host, with the variables of etcdctl and of Consul's clients. Those on the
 * first host log in with a password, the others with their certificate.
 */
export function runClient(
  day: Day,
  { name, host, repeats = false, user = "witness" }: ClientOptions,
  command: readonly string[],
): Program {
  const { credentials, hosts, endpoints } = day;
  const environment = {
    ETCDCTL_ENDPOINTS: endpoints.join(),
    ETCDCTL_CACERT: credentials.file("client-ca.crt"),
    ETCDCTL_CERT: credentials.file(`${user}.crt`),
    ETCDCTL_KEY: credentials.file(`${user}.key`),
    ...(host === hosts.clients[0] ? { ETCDCTL_USER: credentials.loginOf(user) } : {}),
    CONSUL_HTTP_TOKEN: credentials.loginOf("web"),
    // More threads would only cost processor time.
    GOMAXPROCS: "1",
  };
  return day.run({ host, name, command: () => command, environment, repeats });
}
