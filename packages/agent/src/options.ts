import { isIP } from "node:net";
import { hostname } from "node:os";
import type { StoreConnection } from "@quorate/client";
import type { Recursor } from "@quorate/dns";
import type { GuardSettings } from "@quorate/http";
import { type LogLevel, messageOf } from "@quorate/platform";
import {
  type Address,
  address,
  choice,
  count,
  defineService,
  duration,
  guardSettings,
  keyPrefix,
  list,
  type ListenTls,
  listenTlsSettings,
  logLevel,
  parseAddress,
  parsed,
  type ServiceCommandLine,
  storeSettings,
  text,
  toggle,
  tracingSettings,
  type TracingValues,
  withListenTls,
} from "@quorate/program";
import {
  AllowedTargets,
  firstAddress,
  foreignFormats,
  type ForeignSource,
} from "@quorate/registry";

/** Settings of an agent; `--help` describes them. */
export interface AgentOptions extends StoreConnection, GuardSettings, TracingValues {
  readonly node: string;
  readonly nodeMeta: Readonly<Record<string, string>>;
  readonly advertiseAddress: string;
  readonly datacenter: string;
  readonly zone?: string | undefined;
  readonly dataDir?: string | undefined;
  readonly leaveOnTerminate?: boolean | undefined;
  readonly httpAddress: Address;
  readonly httpMaxConnections?: number | undefined;
  readonly httpMaxConnectionsPerClient?: number | undefined;
  readonly metricsAddress?: Address | undefined;
  readonly listenTls?: ListenTls;
  readonly defaultTokenFile: string | undefined;
  readonly aclDefaultPolicy?: "allow" | "deny" | undefined;
  readonly aclEnableKeyListPolicy?: boolean | undefined;
  readonly dnsAddress: Address;
  readonly dnsZone: string;
  readonly dnsTtlMillis: number;
  readonly dnsOnlyPassing: boolean;
  readonly dnsMaxAddresses?: number | undefined;
  readonly dnsOwnZoneFirst?: boolean | undefined;
  readonly recursors?: readonly Recursor[] | undefined;
  readonly configDir: string | undefined;
  readonly enableLocalScriptChecks?: boolean | undefined;
  readonly allowedTargets: AllowedTargets;
  readonly protectionThreshold: number;
  readonly nodeTtlMillis: number;
  readonly removeDeadAfterMillis: number;
  readonly prefix: string;
  readonly sources: readonly ForeignSource[];
  readonly logLevel: LogLevel;
}

const matching = (pattern: RegExp) => (typed: string) => (pattern.test(typed) ? typed : undefined);
const formats = Object.keys(foreignFormats).join(", ");

/** The command line of `quorate-agent`. */
export const commandLine: ServiceCommandLine<AgentOptions> = defineService({
  name: "quorate-agent",
  prefix: "QUORATE_AGENT_",
  summary: "registers, checks and finds services, on a cluster of Quorate or etcd",
  details: `It serves DNS, and over HTTP:
  /v1/...    Consul's API
  /sd        scrape targets for http_sd; ?service= ?tag= ?health=any
  /metrics   instances by state, and the agent itself; /metrics/instances has series for each instance
  /livez     whether this process runs
  /readyz    whether it has read the catalog

"quorate-agent validate PATH..." checks service files, and SIGHUP applies them at once.`,
  examples: [
    [
      "--node host-1 --data-dir /var/lib/quorate-agent --config-dir /etc/quorate/services",
      "beside the services of a host",
    ],
  ],
  settings: {
    node: parsed(matching(/^[\w.-]{1,128}$/), "a name of letters, digits, dots, _ and -", {
      placeholder: "NAME",
      help: "name of the node; without --data-dir, agents with the same name are interchangeable (default: the host name)",
    }),
    dataDir: text({
      placeholder: "DIRECTORY",
      help: "where the node's id and its registrations are kept (default: only in the store)",
    }),
    leaveOnTerminate: toggle({ help: "remove the node from the catalog when the agent stops" }),
    zone: text({ placeholder: "NAME", help: "zone of the node, and of instances that name none" }),
    nodeMeta: list({ help: "metadata of the node, as NAME=VALUE" }),
    advertiseAddress: parsed(
      (typed) => (isIP(typed) !== 0 && !/^[0.:]+$/.test(typed) ? typed : undefined),
      "an IP address that others can reach",
      {
        placeholder: "IP",
        help: "address of instances that have none of their own (default: the host's first IPv4 address)",
      },
    ),
    datacenter: parsed(matching(/^[a-z\d_-]{1,63}$/), "a name of small letters, digits, _ and -", {
      default: "dc1",
      placeholder: "NAME",
      help: "name of the only datacenter",
    }),
    httpAddress: address({
      default: "127.0.0.1:8500",
      help: "where HTTP is served; port 0 takes a free one",
    }),
    httpMaxConnections: count({
      help: "one more closes the idlest (default: the limit of open files, less a reserve for checks and the store)",
    }),
    httpMaxConnectionsPerClient: count({
      help: "the same for one IP address (default: three quarters of all)",
    }),
    metricsAddress: address({
      help: "where to serve /metrics, the states of instances and scrape targets, without TLS; it takes tokens, but no passwords",
    }),
    defaultTokenFile: text({
      placeholder: "FILE",
      help: "file with the token of DNS and of callers who send none: a secret, or NAME:PASSWORD",
    }),
    aclDefaultPolicy: choice(["allow", "deny"], {
      help: "check tokens, with this where no rule applies (default: deny if the store has users, else as other agents)",
    }),
    aclEnableKeyListPolicy: toggle({ help: "listing keys needs the policy list, not only read" }),
    dnsAddress: address({ default: "127.0.0.1:8600", help: "where DNS is served, by UDP and TCP" }),
    dnsZone: parsed(
      matching(/^(?=.{1,200}$)[\w-]{1,63}(\.[\w-]{1,63})*\.?$/),
      "a domain such as consul.",
      { default: "consul.", placeholder: "DOMAIN", help: "the zone that DNS serves" },
    ),
    dnsTtlMillis: duration({
      flag: "dns-ttl",
      default: "0s",
      range: ["0s", "24h"],
      help: "how long DNS responses may be cached",
    }),
    dnsOnlyPassing: toggle({ help: "leave instances with a warning out of DNS" }),
    dnsMaxAddresses: count({
      help: "respond to A and AAAA with a random sample of at most this size, never truncated (default: all)",
    }),
    dnsOwnZoneFirst: toggle({
      help: "respond with the instances in the node's --zone, if any is available there",
    }),
    recursors: list({ help: "DNS servers for names outside --dns-zone, as IP or IP:PORT" }),
    configDir: text({
      placeholder: "DIRECTORY",
      help: "JSON or HCL files of services and checks; they are read again when they change",
    }),
    enableLocalScriptChecks: toggle({ help: "run the script checks of --config-dir" }),
    checkAllowedNetworks: list({
      help: "addresses and CIDR ranges that checks may call (default: all but link-local and metadata addresses)",
    }),
    protectionThreshold: parsed(
      (typed) => (/^(0?\.\d+|[01](\.0*)?)$/.test(typed) ? Number(typed) : undefined),
      "a number from 0 to 1",
      {
        default: "0",
        placeholder: "SHARE",
        help: "keep instances that fail together available if the healthy share falls below this",
      },
    ),
    nodeTtlMillis: duration({
      flag: "node-ttl",
      default: "15s",
      range: ["3s", "1h"],
      help: "how long after its last agent has stopped the node counts as dead",
    }),
    removeDeadAfterMillis: duration({
      flag: "remove-dead-nodes-after",
      default: "72h",
      range: ["1m", "1y"],
      help: "when a dead node and its instances are removed",
    }),
    prefix: keyPrefix({
      default: "/quorate/",
      help: "where acl/, catalog/, check-keys/, consul/, history/ and registry/ are in the store",
    }),
    show: list({
      help: `registrations of other programs to show, as FORMAT or FORMAT=PREFIX; of ${formats}`,
    }),
    ...storeSettings,
    ...listenTlsSettings,
    ...guardSettings,
    ...tracingSettings,
    logLevel,
  },
  toOptions: (
    { node, nodeMeta, advertiseAddress, checkAllowedNetworks, show, ...values },
    problems,
  ) => {
    const convert = <Value>(flag: string, fallback: Value, read: () => Value): Value => {
      try {
        return read();
      } catch (error) {
        problems.push(`--${flag}: ${messageOf(error)}`);
        return fallback;
      }
    };
    if (values.dnsOwnZoneFirst && values.zone === undefined)
      problems.push("--dns-own-zone-first needs --zone");
    return {
      ...withListenTls(values),
      recursors: convert("recursors", [], () => values.recursors.map(toRecursor)),
      listenHost: values.httpAddress.host,
      node: node ?? hostname(),
      advertiseAddress: advertiseAddress ?? firstAddress(),
      nodeMeta: convert("node-meta", {}, () => Object.fromEntries(nodeMeta.map(toPair))),
      allowedTargets: convert(
        "check-allowed-networks",
        new AllowedTargets([]),
        () => new AllowedTargets(checkAllowedNetworks),
      ),
      sources: convert("show", [], () => show.map(toSource)),
    };
  },
});

function toPair(typed: string): readonly [string, string] {
  const [, name, value = ""] = /^([\w-]{1,128})[=:](.{0,512})$/.exec(typed) ?? [];
  if (name === undefined) throw new RangeError(`expected NAME=VALUE, not "${typed}"`);
  return [name, value];
}

function toRecursor(typed: string): Recursor {
  const bare = typed.replace(/^\[(.*)\]$/, "$1");
  const recursor = isIP(bare) === 0 ? parseAddress(typed) : { host: bare, port: 53 };
  if (recursor === undefined || isIP(recursor.host) === 0 || recursor.port === 0)
    throw new RangeError(`expected an address such as 10.0.0.2 or [fd00::2]:53, not "${typed}"`);
  return recursor;
}

function toSource(typed: string): ForeignSource {
  const [, format = "", given] = /^([^=]*)(?:=(.*))?$/.exec(typed) ?? [];
  if (!isFormat(format)) throw new RangeError(`expected one of ${formats}, not "${format}"`);
  const prefix = given ?? foreignFormats[format];
  if (prefix === "")
    throw new RangeError(`${format} has no usual prefix: expected ${format}=PREFIX`);
  return { format, prefix };
}

function isFormat(name: string): name is ForeignSource["format"] {
  return Object.hasOwn(foreignFormats, name);
}
