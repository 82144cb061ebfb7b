/**
 * Brings a service or a check of a file into the form of a request. Consul reads its files more
 * loosely than its API, and gives a few things another meaning there.
 *
 * The API ignores unknown keys, which newer clients send. In a file such a key is a typing error,
 * and a service whose check is lost always passes.
 */
import { nearestName } from "@quorate/encoding";
import { toFields } from "@quorate/platform";

type Block = "service" | "check" | "weights" | "locality" | "port" | "address" | "connect";

/** What a key takes. `any` is accepted, and means nothing to this agent. */
type Form =
  | "text"
  | "number"
  | "flag"
  | "any"
  | Block
  | { readonly listOf: Form }
  | { readonly mapOf: Form };

const words = (text: string): readonly string[] => text.trim().split(/\s+/);
const all = (form: Form, names: string): Readonly<Record<string, Form>> =>
  Object.fromEntries(words(names).map((name) => [name, form]));

/** The keys of each block, as Consul spells them. */
const blocks: Readonly<Record<Block, Readonly<Record<string, Form>>>> = {
  service: {
    ...all("text", "id name service kind address socket_path"),
    ...all("any", "token proxy ai namespace partition"),
    tags: { listOf: "text" },
    tagged_addresses: { mapOf: "address" },
    meta: { mapOf: "text" },
    port: "number",
    ports: { listOf: "port" },
    check: { listOf: "check" },
    checks: { listOf: "check" },
    weights: "weights",
    enable_tag_override: "flag",
    locality: "locality",
    connect: "connect",
  },
  check: {
    ...all("text", "id check_id name notes service_id status output ttl interval timeout"),
    ...all("text", "http method body tcp udp grpc h2ping tls_server_name alias_node alias_service"),
    ...all("text", "script docker_container_id os_service deregister_critical_service_after"),
    ...all("flag", "disable_redirects tcp_use_tls grpc_use_tls h2ping_use_tls tls_skip_verify"),
    ...all("number", "success_before_passing failures_before_warning failures_before_critical"),
    ...all({ listOf: "text" }, "args script_args"),
    ...all("any", "token output_max_size shell namespace partition"),
    header: { mapOf: { listOf: "text" } },
  },
  weights: all("number", "passing warning"),
  locality: all("text", "region zone"),
  port: { name: "text", port: "number", default: "flag", protocol: "any" },
  address: { address: "text", port: "number" },
  connect: all("any", "native sidecar_service"),
};

/** Of a check with several of these, Consul runs the first. */
const targets = words("http tcp udp grpc args script_args h2ping");

const declarations = words("service services check checks");
/** The settings of a Consul agent that could be taken for a misspelt declaration. */
const similarSettings = words(`
  server check_output_max_size check_update_interval check_deregister_interval_min check_reap_interval
  disable_update_check discard_check_output enable_agent_tls_for_checks enable_script_checks
  enable_local_script_checks enable_central_service_config`);

/** Gets the path of a key that has no effect. */
export type OnIgnored = (path: string) => void;

/**
 * The services or checks that a key at the top of a file declares. A value of the wrong type stays,
 * for the reader of requests to refuse.
 *
 * @throws For a key that Consul does not know.
 */
export function toRequests(
  block: "service" | "check",
  value: unknown,
  path: string,
  onIgnored: OnIgnored,
): readonly unknown[] {
  return [convert({ listOf: block }, value ?? [], path, onIgnored)].flat();
}

/** @throws If a key at the top of a file is no setting of an agent, but a misspelt declaration. */
export function refuseMisspeltDeclaration(key: string): void {
  if (similarSettings.some((each) => bare(each) === bare(key))) return;
  if (meantBy(key, declarations) !== undefined) throw unknownKey(key, key, declarations);
}

function convert(form: Form, given: unknown, path: string, onIgnored: OnIgnored): unknown {
  if (given === null || form === "any") return given;
  if (typeof form === "object" && "listOf" in form) {
    if (!Array.isArray(given)) return [convert(form.listOf, given, path, onIgnored)];
    return given.map((each, at) => convert(form.listOf, each, `${path}[${at}]`, onIgnored));
  }
  // HCL makes a list of every block, so Consul takes a list of one for its item, in JSON too.
  if (Array.isArray(given) && given.length <= 1)
    return convert(form, given[0] ?? null, path, onIgnored);
  // HCL's parser leaves numbers and booleans as text.
  if (form === "number") return typeof given === "string" && /^\d+$/.test(given) ? +given : given;
  if (form === "flag") return given === "true" ? true : given === "false" ? false : given;
  if (form === "text" || typeof given !== "object") return given;
  if (typeof form === "object") {
    // A map may be written in pieces, such as `tagged_addresses "lan" {…}` for each address.
    const pieces: unknown[] = [given].flat();
    if (pieces.some((each) => typeof each !== "object")) return given;
    const entries = pieces.flatMap((each) => Object.entries(toFields(each)));
    return Object.fromEntries(
      entries.map(([key, each]) => [key, convert(form.mapOf, each, `${path}.${key}`, onIgnored)]),
    );
  }
  return Array.isArray(given) ? given : convertBlock(form, given, path, onIgnored);
}

function convertBlock(block: Block, given: unknown, path: string, onIgnored: OnIgnored): unknown {
  const fields = new Map<string, unknown>();
  for (const [key, value] of Object.entries(toFields(given))) {
    const [name, form] =
      Object.entries(blocks[block]).find(([each]) => bare(each) === bare(key)) ?? [];
    if (name === undefined || form === undefined)
      throw unknownKey(`${path}.${key}`, key, Object.keys(blocks[block]));
    const converted = convert(form, value, `${path}.${key}`, onIgnored);
    if (converted !== null) fields.set(name, converted);
  }
  if (block === "check") {
    const named = targets.filter((name) => [fields.get(name)].flat().some(Boolean));
    for (const name of named.slice(1)) {
      fields.delete(name);
      onIgnored(`${path}.${name}`);
    }
  }
  const { check = [], checks = [], ...rest } = Object.fromEntries(fields);
  // The order gives the checks their ids. In a request, `check` comes first.
  if (block === "service") return { ...rest, checks: [checks, check].flat() };
  return block === "weights" ? { passing: 1, warning: 1, ...rest } : rest;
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
