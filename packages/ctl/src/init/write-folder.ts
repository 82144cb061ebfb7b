/** Fills the folder of a cluster, and keeps the certificates and secrets that it already has. */
import { randomBytes, randomUUID, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { stringify } from "yaml";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { storeRecord } from "../program/init-folder.ts";
import { type Authority, openAuthority } from "./authority.ts";
import type { Subject } from "./certificates.ts";
import { type Cluster, hostsWith, type ProgramSettings } from "./cluster-file.ts";
import { createSecret, type Folder } from "./folder.ts";
import { marked } from "./founded.ts";
import { type HostRecord, installScript } from "./install-script.ts";
import { prometheusSettingsOf } from "./prometheus.ts";
import { readReplacement, records } from "./replacement.ts";
import { endpointsOf, listenersOf, settingsOf } from "./settings.ts";
import { dropInOf } from "./systemd.ts";
import { userOf } from "./users.ts";

/**
 * Writes the files of all hosts, of root, of Prometheus and of the clients, but does not save them.
 *
 * @returns When the first certificate expires, in Unix milliseconds.
 */
export async function writeFolder(
  context: Context,
  folder: Folder,
  cluster: Cluster,
  isRenewal: boolean,
): Promise<number> {
  if ((await folder.read(records.id)) === undefined && (await folder.list("")).length > 0) {
    throw new Failure(
      "invalidInput",
      `Cannot write to "${folder.path}": it is not empty, and lacks ${records.id}. ` +
        "Put the folder authority back, or name a new folder with --out.",
    );
  }
  const id = await folder.keep(records.id, () => randomBytes(4).toString("hex"));
  await folder.keep(".gitignore", () => "*");
  const open = (stem: string, title: string, given?: Cluster["authority"]): Promise<Authority> =>
    openAuthority(context, folder, { stem, title, given, lifetimeMillis: cluster.lifetimeMillis });
  const authority = await open("authority/ca", `Quorate ${id}`, cluster.authority);
  // Whoever has a certificate of this authority can act as a member, so it is never the operator's.
  const peerAuthority = await open("authority/peer-ca", `Quorate ${id} peers`);
  const tokens = await folder.keep(records.tokens, createSecret);
  const latest = await readReplacement(folder);
  // What follows the last step does not concern the hosts.
  const replacement = latest.step === "distrust" ? { ...latest, step: "done" as const } : latest;
  const isFounded = (await folder.read(storeRecord)) !== undefined;
  const members = { client: listenersOf(cluster, "client"), peer: listenersOf(cluster, "peer") };

  let expiresMillis = Infinity;
  const certify = async (at: string, subject: Subject, isPeer = false): Promise<void> => {
    const [issuer, caFile, stem] = isPeer
      ? [peerAuthority, `${at}/peer-ca.crt`, `${at}/peer`]
      : [authority, `${at}/ca.crt`, `${at}/tls`];
    const [cert = "", key = ""] = [
      await folder.read(`${stem}.crt`),
      await folder.read(`${stem}.key`),
    ];
    const isKept = !isRenewal && issuer.accepts({ cert, key }, subject);
    const pair = isKept ? { cert, key } : await issuer.issue(subject);
    await folder.write(caFile, issuer.trusted);
    await folder.write(`${stem}.key`, pair.key);
    await folder.write(`${stem}.crt`, pair.cert);
    expiresMillis = Math.min(expiresMillis, Date.parse(new X509Certificate(pair.cert).validTo));
  };
  const addProfile = async (at: string, user: string): Promise<void> => {
    await certify(at, { commonName: user, hosts: [] });
    const files = { cacert: "ca.crt", cert: "tls.crt", key: "tls.key" };
    await folder.write(`${at}/profile.yaml`, yamlOf({ endpoints: endpointsOf(cluster), ...files }));
  };

  await addProfile("admin", "root");
  await folder.keep("admin/root-password", createSecret);
  for (const name of Object.keys(cluster.clients)) await addProfile(`clients/${name}`, name);
  await certify("prometheus", { commonName: "prometheus@monitoring", hosts: [] });
  await folder.write("prometheus/token", `${tokens.split("\n")[0]}\n`);
  // A name that comes back to the list must not bring its revoked secret along.
  for (const name of await folder.list("tokens"))
    if (!cluster.tokens.includes(name)) folder.remove(`tokens/${name}`);
  for (const name of cluster.tokens) {
    const secret = await folder.keep(`tokens/${name}`, randomUUID);
    if (name === "prometheus") await folder.write("prometheus/agent-token", `${secret}\n`);
  }
  await folder.write("prometheus/prometheus.yaml", yamlOf(prometheusSettingsOf(cluster)));
  for (const host of cluster.hosts) {
    for (const role of host.roles) {
      const at = `hosts/${host.name}/${role}`;
      const hosts = role === "agent" ? [] : [...new Set([host.address, ...host.names])];
      const subject = { commonName: userOf(role, host), hosts };
      await certify(at, subject);
      // A call to any loopback address comes from 127.0.0.1, and Debian resolves a host's own name
      // to one.
      const own = isIP(host.address) === 0 || host.address.startsWith("127.") ? ["127.0.0.1"] : [];
      if (role === "member")
        await certify(at, { ...subject, hosts: [...new Set([...hosts, ...own])] }, true);
      else if (role !== "agent") await folder.write(`${at}/sender-tokens`, `${tokens}\n`);
      const settings = settingsOf(cluster, host, role);
      const [text, dropIn] = [yamlOf(settings), heading + dropInOf(host, role, settings)];
      await folder.write(`${at}/settings.yaml`, isFounded ? marked(text, dropIn) : text);
      await folder.write(`${at}/unit.conf`, dropIn);
    }
    const { name, address, roles } = host;
    const record: HostRecord = { name, cluster: id, address, roles, members, replacement };
    await folder.write(`hosts/${name}/host.json`, `${JSON.stringify(record, null, 2)}\n`);
    await folder.write(`hosts/${name}/install`, installScript);
  }
  return expiresMillis;
}

/** Records that the cluster exists, and tells its members' folders so. It does not save them. */
export async function recordStore(
  folder: Folder,
  cluster: Cluster,
  storeId: string,
): Promise<void> {
  await folder.write(storeRecord, `${storeId}\n`);
  for (const { name } of hostsWith(cluster, "member")) {
    const at = `hosts/${name}/member`;
    const [text, dropIn] = [
      await folder.read(`${at}/settings.yaml`),
      await folder.read(`${at}/unit.conf`),
    ];
    if (text !== undefined) await folder.write(`${at}/settings.yaml`, marked(text, dropIn ?? ""));
  }
}

const heading = "# quoratectl init overwrites this file. Make changes in the list of hosts.\n";

function yamlOf(settings: ProgramSettings): string {
  return heading + stringify(settings, { aliasDuplicateObjects: false, lineWidth: 0 });
}
