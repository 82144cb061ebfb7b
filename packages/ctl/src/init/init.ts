import { extname, join, resolve } from "node:path";
import { readBytes } from "@quorate/operations/io";
import { counted } from "@quorate/operations/text";
import { decodeSecret } from "@quorate/platform";
import { CommandLineError } from "@quorate/program";
import { connectTo } from "../program/connection.ts";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { readGlobals } from "../program/global-flags.ts";
import { readText } from "../program/text-file.ts";
import { type Cluster, hostsWith, parseCluster } from "./cluster-file.ts";
import { Folder } from "./folder.ts";
import { balancerOf } from "./settings.ts";
import { applyUsers } from "./users.ts";
import { writeFolder } from "./write-folder.ts";

/** Flags of `quoratectl init`. */
export interface InitFlags {
  readonly out: string | undefined;
  readonly renew: boolean;
  readonly users: boolean;
}

/** Writes the folder of a cluster, or creates its users. */
export async function init(
  context: Context,
  flags: InitFlags,
  [file = ""]: readonly string[],
): Promise<void> {
  const path = flags.out ?? file.slice(0, -extname(file).length);
  if (path === "") throw new CommandLineError([`"${file}" has no extension: expected --out`]);
  if (flags.users && flags.renew)
    throw new CommandLineError([
      "--users writes no files: expected --renew in a command of its own",
    ]);
  const { name, text } = await readText(file, context.input);
  const cluster = parseCluster(name, text);
  const folder = new Folder(path);
  const command = `quoratectl init ${file}${flags.out === undefined ? "" : ` --out ${path}`}`;
  if (flags.users) await createUsers(context, folder, cluster, command);
  else await writeFiles(context, folder, cluster, { command, isRenewal: flags.renew });
}

async function writeFiles(
  context: Context,
  folder: Folder,
  cluster: Cluster,
  { command, isRenewal }: { readonly command: string; readonly isRenewal: boolean },
): Promise<void> {
  const { output } = context;
  const { changed, expiresMillis } = await output.withProgress(
    () => "Issuing certificates",
    () => writeFolder(context, folder, cluster, isRenewal),
  );
  const folders = [...new Set(changed.flatMap((name) => copiedFolder.exec(name)?.[0] ?? []))];
  const hosts = folders.filter((name) => name.startsWith("hosts/"));
  const expires = new Date(expiresMillis).toISOString();
  await output.print({ directory: folder.path, changed: folders, expires }, () => {
    const lines = [
      folders.length === 0
        ? `Nothing has changed in "${folder.path}".`
        : `Wrote to "${folder.path}", which holds secrets: ${folders.join(", ")}.`,
      `The first certificate expires on ${expires.slice(0, 10)}; renew them with --renew.`,
      ...(hosts.length === 0
        ? []
        : [
            "",
            "Copy each of these hosts its folder, and run the script in it, one host after the other:",
            `  scp -r ${join(folder.path, "hosts/HOST")} HOST:`,
            "  sudo HOST/install    # on HOST",
          ]),
      ...(folders.includes("prometheus")
        ? ["", `Copy "${join(folder.path, "prometheus")}" to the Prometheus that scrapes.`]
        : []),
      ...(folders.length === 0 || isRenewal
        ? []
        : [
            "",
            "Then, if hosts, roles or clients are new or changed, create their users:",
            `  ${command} --users`,
          ]),
    ];
    return `${lines.join("\n")}\n`;
  });
  const members = hostsWith(cluster, "member").length;
  if (members < 3 || members % 2 === 0) {
    const tolerated = counted(Math.floor((members - 1) / 2), "failure");
    output.note(
      `A store of ${counted(members, "member")} survives ${tolerated}: use three or five.`,
    );
  }
  const [router] = hostsWith(cluster, "router");
  if (router && balancerOf(cluster) === undefined) {
    output.note(
      `Prometheus writes only to the router of "${router.name}", and stalls while that is down: ` +
        "put two routers behind a load balancer or one DNS name, and add it to the names of both hosts.",
    );
  }
  for (const name of await unlistedFolders(folder, cluster)) {
    output.note(
      `"${join(folder.path, name)}" is no longer in the list: ${retirementOf(name)}, and delete the folder.`,
    );
  }
}

/** What an operator has to do about the folder of a client, a host or a role that has left the list. */
function retirementOf(folder: string): string {
  const [kind, name, role] = folder.split("/");
  if (kind === "clients") return `run "quoratectl user delete ${name}"`;
  return role === undefined
    ? "disable the host's units"
    : "install the host, which stops that role";
}

/** Matches the start of a file's name that is the folder which the operator copies somewhere. */
const copiedFolder = /^(admin|prometheus|(hosts|clients)\/[^/]+)/;

async function unlistedFolders(folder: Folder, cluster: Cluster): Promise<readonly string[]> {
  const listed = new Map<string, readonly string[]>([
    ["hosts", cluster.hosts.map(({ name }) => name)],
    ["clients", Object.keys(cluster.clients)],
    ...cluster.hosts.map(({ name, roles }) => [`hosts/${name}`, ["install", ...roles]] as const),
  ]);
  const unlisted: string[] = [];
  for (const [parent, names] of listed) {
    for (const name of await folder.list(parent))
      if (!names.includes(name) && !name.startsWith(".")) unlisted.push(`${parent}/${name}`);
  }
  return unlisted;
}

async function createUsers(
  context: Context,
  folder: Folder,
  cluster: Cluster,
  command: string,
): Promise<void> {
  const { output, globals } = context;
  const profile = join(folder.path, "admin/profile.yaml");
  if ((await folder.read("admin/profile.yaml")) === undefined)
    throw new Failure("io", `Cannot find "${profile}": run "${command}" first`);
  const passwordFile = join(folder.path, "admin/root-password");
  const password = decodeSecret(await readBytes(passwordFile));
  if (password === "")
    throw new Failure("invalidInput", `Cannot use "${passwordFile}": it is empty`);
  // Only the folder's profile counts: flags and variables may be meant for another cluster.
  const { endpoints, cacert, cert, key } = await readGlobals(new Map(), {
    QUORATECTL_PROFILE: profile,
  });
  const connection = { ...globals, endpoints, cacert, cert, key };
  await using client = await connectTo(connection, () => Promise.resolve(undefined));
  const { added, unlisted } = await applyUsers(context, client, cluster, password);
  await output.print({ added, unlisted }, () => {
    const lines = [
      `Authentication is enabled. ${added.length === 0 ? "All users exist." : `New users: ${added.join(", ")}.`}`,
      ...unlisted.map((user) => `No longer in the list: quoratectl user delete ${user}`),
      `The password of root, for the console and for agents, is in "${passwordFile}". To act as root:`,
      `  export QUORATECTL_PROFILE=${resolve(profile)}`,
    ];
    return `${lines.join("\n")}\n`;
  });
}
