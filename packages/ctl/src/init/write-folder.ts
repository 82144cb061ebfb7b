/** Fills the folder of a cluster, and keeps the certificates and secrets that it already has. */
import { randomBytes, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { stringify } from "yaml";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { type Authority, openAuthority } from "./authority.ts";
import type { Subject } from "./certificates.ts";
import type { Cluster, ProgramSettings } from "./cluster-file.ts";
import type { Folder } from "./folder.ts";
import { installScriptOf } from "./install-script.ts";
import { endpointsOf, prometheusSettingsOf, settingsOf } from "./settings.ts";
import { dropInOf } from "./systemd.ts";
import { userOf } from "./users.ts";

/** What {@link writeFolder} has done. */
export interface Written {
  /** The files that are new or different, relative to the folder. */
  readonly changed: readonly string[];
  /** When the first certificate expires, in Unix milliseconds. */
  readonly expiresMillis: number;
}

const idFile = "authority/cluster-id";

/** Writes the files of all hosts, of root, of Prometheus and of the clients. */
export async function writeFolder(
  context: Context,
  folder: Folder,
  cluster: Cluster,
  isRenewal: boolean,
): Promise<Written> {
  if ((await folder.read(idFile)) === undefined && (await folder.list("")).length > 0) {
    throw new Failure(
      "invalidInput",
      `Cannot write to "${folder.path}": it is not empty, and lacks ${idFile}. ` +
        "Put the folder authority back, or name a new folder with --out.",
    );
  }
  const id = await folder.keep(idFile, () => randomBytes(4).toString("hex"));
  await folder.keep(".gitignore", () => "*");
  const open = (stem: string, title: string, given?: Cluster["authority"]): Promise<Authority> =>
    openAuthority(context, folder, { stem, title, given, lifetimeMillis: cluster.lifetimeMillis });
  const authority = await open("authority/ca", `Quorate ${id}`, cluster.authority);
  // Whoever has a certificate of this authority can act as a member, so it is never the operator's.
  const peerAuthority = await open("authority/peer-ca", `Quorate ${id} peers`);
  const tokens = await folder.keep("authority/sender-tokens", createSecret);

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
  await folder.write("prometheus/prometheus.yaml", yamlOf(prometheusSettingsOf(cluster)));
  for (const host of cluster.hosts) {
    for (const role of host.roles) {
      const at = `hosts/${host.name}/${role}`;
      const hosts = role === "agent" ? [] : [...new Set([host.address, ...host.names])];
      const subject = { commonName: userOf(role, host), hosts };
      await certify(at, subject);
      // Debian resolves a host's own name to loopback, from where a joining member then calls itself.
      const own = isIP(host.address) === 0 ? ["127.0.0.1"] : [];
      if (role === "member")
        await certify(at, { ...subject, hosts: [...new Set([...hosts, ...own])] }, true);
      else if (role !== "agent") await folder.write(`${at}/sender-tokens`, `${tokens}\n`);
      const settings = settingsOf(cluster, host, role);
      await folder.write(`${at}/settings.yaml`, yamlOf(settings));
      await folder.write(`${at}/unit.conf`, heading + dropInOf(role, settings));
    }
    const script = installScriptOf(id, host, (role) => settingsOf(cluster, host, role));
    await folder.write(`hosts/${host.name}/install`, script);
  }
  return { changed: await folder.save(), expiresMillis };
}

const heading = "# quoratectl init overwrites this file. Make changes in the list of hosts.\n";

function yamlOf(settings: ProgramSettings): string {
  return heading + stringify(settings, { aliasDuplicateObjects: false, lineWidth: 0 });
}

function createSecret(): string {
  return randomBytes(24).toString("hex");
}
