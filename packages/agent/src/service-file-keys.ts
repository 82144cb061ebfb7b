/**
 * The keys of service files, as Consul spells them. The API ignores unknown keys, which newer
 * clients send. In a file such a key is a typing error, and a service whose check is lost always
 * passes.
 */
import { nearestName } from "@quorate/encoding";
import { toFields } from "@quorate/platform";

const words = (text: string): readonly string[] => text.trim().split(/\s+/);

type Kind = "service" | "check" | "weights" | "locality" | "port" | "address";

const known: Readonly<Record<Kind, readonly string[]>> = {
  service: words(`
    id name service kind tags address tagged_addresses meta port ports socket_path check checks token
    weights enable_tag_override locality proxy connect namespace partition`),
  check: words(`
    id check_id name notes service_id token status output output_max_size ttl interval timeout http
    header method body disable_redirects tcp tcp_use_tls udp grpc grpc_use_tls h2ping h2ping_use_tls
    tls_server_name tls_skip_verify args script_args script shell docker_container_id os_service
    alias_node alias_service success_before_passing failures_before_warning failures_before_critical
    deregister_critical_service_after namespace partition`),
  weights: words("passing warning"),
  locality: words("region zone"),
  port: words("name port default protocol"),
  address: words("address port"),
};

const declarations = words("service services check checks");
/** The settings of a Consul agent that could be taken for a misspelt declaration. */
const similarSettings = words(`
  server check_output_max_size check_update_interval check_deregister_interval_min check_reap_interval
  disable_update_check discard_check_output enable_agent_tls_for_checks enable_script_checks
  enable_local_script_checks enable_central_service_config`);

/** @throws For a key of a service or a check, or of an object in it, that Consul does not know. */
export function refuseUnknownKeys(kind: Kind, value: unknown, path: string): void {
  if (Array.isArray(value)) {
    for (const [at, each] of value.entries()) refuseUnknownKeys(kind, each, `${path}[${at}]`);
    return;
  }
  for (const [key, inner] of Object.entries(toFields(value))) {
    const name = known[kind].find((each) => bare(each) === bare(key));
    if (name === undefined) throw unknownKey(`${path}.${key}`, key, known[kind]);
    if (kind !== "service") continue;
    const below = `${path}.${key}`;
    if (name === "check" || name === "checks") refuseUnknownKeys("check", inner, below);
    else if (name === "weights" || name === "locality") refuseUnknownKeys(name, inner, below);
    else if (name === "ports") refuseUnknownKeys("port", inner, below);
    else if (name === "tagged_addresses")
      for (const [tag, each] of Object.entries(toFields(inner)))
        refuseUnknownKeys("address", each, `${below}.${tag}`);
  }
}

/** @throws If a key at the top of a file is no setting of an agent, but a misspelt declaration. */
export function refuseMisspeltDeclaration(key: string): void {
  if (similarSettings.some((each) => bare(each) === bare(key))) return;
  if (meantBy(key, declarations) !== undefined) throw unknownKey(key, key, declarations);
}

function unknownKey(path: string, key: string, names: readonly string[]): Error {
  const meant = meantBy(key, names);
  const remedy = meant === undefined ? `expected ${names.join(", ")}` : `did you mean "${meant}"?`;
  return new Error(`the key "${path}" is not known: ${remedy}`);
}

/** The nearest name, or else the longest one within the key, as `check` is in `healthcheck`. */
function meantBy(key: string, names: readonly string[]): string | undefined {
  const within = names.filter((name) => name.length > 2 && bare(key).includes(bare(name)));
  return nearestName(key, names) ?? within.sort((a, b) => b.length - a.length)[0];
}

function bare(key: string): string {
  return key.toLowerCase().replaceAll("_", "");
}
