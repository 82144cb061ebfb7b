import { extname, join, resolve } from "node:path";
import { acceptStore, type Client, readHistory } from "@quorate/client";
import { counted, readBytes } from "@quorate/operations";
import { decodeSecret } from "@quorate/platform";
import { CommandLineError } from "@quorate/program";
import { connectTo } from "../program/connection.ts";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { readGlobals } from "../program/global-flags.ts";
import { whyOtherStore } from "../program/init-folder.ts";
import { readText } from "../program/text-file.ts";
import { applyTokens, readSecrets } from "./agent-tokens.ts";
import { type Cluster, hostsWith, parseCluster } from "./cluster-file.ts";
import { createSecret, Folder } from "./folder.ts";
import {
  advance,
  checkHostsAreReady,
  readReplacement,
  records,
  type Replacement,
} from "./replacement.ts";
import { applyUsers, awaitUsers, isRootPassword } from "./users.ts";
import { recordStore, writeFolder } from "./write-folder.ts";

/** Flags of `quoratectl init`. */
export interface InitFlags {
  readonly out: string | undefined;
  readonly renew: boolean;
  readonly replaceAuthority: boolean;
  readonly formerCa: string | undefined;
  readonly force: boolean;
  readonly users: boolean;
  readonly anew: boolean;
  readonly keepAnonymous: boolean;
}

/** Writes the folder of a cluster, or creates its users. */
export async function init(
  context: Context,
  flags: InitFlags,
  [file = ""]: readonly string[],
): Promise<void> {
  const path = folderPathOf(file, flags.out);
  if ([flags.users, flags.renew, flags.replaceAuthority].filter(Boolean).length > 1)
    throw new CommandLineError(["expected only one of --users, --renew and --replace-authority"]);
  if (!flags.replaceAuthority && (flags.force || flags.formerCa !== undefined))
    throw new CommandLineError(["--former-ca and --force: expected --replace-authority as well"]);
  if (flags.anew && !flags.users) throw new CommandLineError(["--anew: expected --users as well"]);
  if (flags.keepAnonymous && !flags.users)
    throw new CommandLineError(["--keep-anonymous: expected --users as well"]);
  const { name, text } = await readText(file, context.input);
  const cluster = parseCluster(name, text);
  const folder = new Folder(path);
  const command = `quoratectl init ${file}${flags.out === undefined ? "" : ` --out ${path}`}`;
  if (flags.users) await createUsers(context, folder, cluster, command, flags);
  else await writeFiles(context, folder, cluster, flags, command);
}

/** The folder that belongs to a list of hosts. */
export function folderPathOf(file: string, out: string | undefined): string {
  const path = out ?? file.slice(0, -extname(file).length);
  if (path === "") throw new CommandLineError([`"${file}" has no extension: expected --out`]);
  return path;
}

/**
 * Connects with root's profile in the folder, since flags and variables may be meant for another
 * cluster.
 */
export async function connectAsRoot({ globals }: Context, { path }: Folder): Promise<Client> {
  const variables = { QUORATECTL_PROFILE: join(path, "admin/profile.yaml") };
  const { endpoints, cacert, cert, key } = await readGlobals(new Map(), variables);
  return await connectTo({ ...globals, endpoints, cacert, cert, key }, () =>
    Promise.resolve(undefined),
  );
}

async function writeFiles(
  context: Context,
  folder: Folder,
  cluster: Cluster,
  flags: InitFlags,
  command: string,
): Promise<void> {
  const { output } = context;
  const taken = flags.replaceAuthority ? await advance(context, folder, flags.formerCa) : undefined;
  const expiresMillis = await output.withProgress(
    () => "Issuing certificates",
    () => writeFolder(context, folder, cluster, flags.renew || taken === "switch"),
  );
  if (taken === "switch" || taken === "distrust")
    await checkHostsAreReady(context, folder, cluster, flags.force);
  const changed = await folder.save();
  const { step } = await readReplacement(folder);
  const folders = [...new Set(changed.flatMap((name) => copiedFolder.exec(name)?.[0] ?? []))];
  const isAuthorityNew = changed.some((name) => /^authority\/(peer-)?ca\.key$/.test(name));
  const expires = new Date(expiresMillis).toISOString();
  await output.print(
    { directory: folder.path, changed: folders, expires, isAuthorityNew, step },
    () => {
      const lines = [
        folders.length === 0
          ? `Nothing has changed in "${folder.path}".`
          : `Wrote to "${folder.path}", which holds secrets: ${folders.join(", ")}.`,
        `The first certificate expires on ${expires.slice(0, 10)}; renew them with --renew.`,
        ...(isAuthorityNew ? ["Made a new certificate authority, which no host trusts yet."] : []),
        ...(changed.includes(records.id) && step === "done"
          ? [
              "If these hosts already run a cluster whose folder is lost, take one of its ca.crt, and first run:",
              `  ${command} --replace-authority --former-ca ca.crt`,
            ]
          : []),
        ...(step === "done"
          ? adviceOn(folder, folders, flags.renew ? undefined : command)
          : adviceOnStep(folder, step, command)),
      ];
      return `${lines.join("\n")}\n`;
    },
  );
  if (taken === "trust" && cluster.authority !== undefined)
    output.note(
      'The list names your own authority: to replace that too, change "authority" now, and run init.',
    );
  const members = hostsWith(cluster, "member").length;
  if (members < 3 || members % 2 === 0) {
    const tolerated = counted(Math.floor((members - 1) / 2), "failure");
    output.note(
      `A store of ${counted(members, "member")} survives ${tolerated}: use three or five.`,
    );
  }
  if (hostsWith(cluster, "router").length === 1)
    output.note("While the only router is down, no samples reach the aggregators: use two.");
  for (const name of await unlistedFolders(folder, cluster)) {
    output.note(
      `"${join(folder.path, name)}" is no longer in the list: ${retirementOf(name)}, and delete the folder.`,
    );
  }
}

function copyCommands({ path }: Folder): readonly string[] {
  return [`  scp -r ${join(path, "hosts/HOST")} HOST:`, "  sudo HOST/install    # on HOST"];
}

/** Advice on the folders that have changed. Without `command`, no users need to be created. */
function adviceOn(folder: Folder, changed: readonly string[], command?: string): readonly string[] {
  const lines: string[] = [];
  if (changed.some((name) => name.startsWith("hosts/"))) {
    const copy =
      "Copy each of these hosts its folder, and run the script in it, one host after the other:";
    lines.push("", copy, ...copyCommands(folder));
  }
  if (changed.includes("prometheus"))
    lines.push("", `Copy "${join(folder.path, "prometheus")}" to the Prometheus that scrapes.`);
  if (changed.includes("tokens"))
    lines.push(
      "",
      `Give the other programs that ask agents for services their files in "${join(folder.path, "tokens")}".`,
    );
  if (changed.length > 0 && command !== undefined) {
    const then = "Then, if hosts, roles, clients or tokens have changed, bring the store in line:";
    lines.push("", then, `  ${command} --users`);
  }
  return lines;
}

function adviceOnStep(
  folder: Folder,
  step: Exclude<Replacement["step"], "done">,
  command: string,
): readonly string[] {
  const install = [
    "Install every host, also those with only an agent, one after the other:",
    ...copyCommands(folder),
  ];
  const handOut = "Give Prometheus and each client its folder, and have them load it.";
  return {
    trust: [
      "",
      "Step 1 of 3: hosts trust the new authority beside the old one.",
      ...install,
      "The cluster serves throughout. Once the members are installed, this folder is root's:",
      `  export QUORATECTL_PROFILE=${resolve(folder.path, "admin/profile.yaml")}`,
      "Then add the new tokens for agents beside the old ones:",
      `  ${command} --users`,
      "The old authority works, and the hosts keep its certificates, until you go on:",
      `  ${command} --replace-authority`,
    ],
    switch: [
      "",
      "Step 2 of 3: everybody changes to the new authority.",
      `First: ${handOut} Other senders need "${join(folder.path, "prometheus")}/ca.crt" and "token".`,
      `Programs that ask agents for services need their new files in "${join(folder.path, "tokens")}".`,
      ...install,
      "Then:",
      `  ${command} --replace-authority`,
    ],
    distrust: [
      "",
      "Step 3 of 3: the old authority and the old token stop working. Each program restarts.",
      ...install,
      handOut,
      "Then, when the old authority can no longer change it, give root a new password and revoke the old tokens:",
      `  ${command} --users`,
    ],
  }[step];
}

/**
 * What an operator has to do about the folder of a client, a host or a role that has left the list.
 */
function retirementOf(folder: string): string {
  const [kind, , role] = folder.split("/");
  if (kind === "clients") return "run --users, which revokes its rights";
  return role === undefined
    ? "disable the host's units, run --users"
    : "install the host, which stops that role, run --users";
}

/** Matches the start of a file's name that is the folder which the operator copies somewhere. */
const copiedFolder = /^(admin|prometheus|tokens|(hosts|clients)\/[^/]+)/;

async function unlistedFolders(folder: Folder, cluster: Cluster): Promise<readonly string[]> {
  const listed = new Map<string, readonly string[]>([
    ["hosts", cluster.hosts.map(({ name }) => name)],
    ["clients", Object.keys(cluster.clients)],
    ...cluster.hosts.map(
      ({ name, roles }) => [`hosts/${name}`, ["install", "host.json", ...roles]] as const,
    ),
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
  { anew: isAnew, keepAnonymous }: InitFlags,
): Promise<void> {
  const { output } = context;
  const profile = join(folder.path, "admin/profile.yaml");
  if ((await folder.read("admin/profile.yaml")) === undefined)
    throw new Failure("io", `Cannot find "${profile}": run "${command}" first`);
  const passwordFile = join(folder.path, "admin/root-password");
  let password = decodeSecret(await readBytes(passwordFile));
  if (password === "")
    throw new Failure("invalidInput", `Cannot use "${passwordFile}": it is empty`);
  const secrets = await readSecrets(folder, cluster, command);
  await using client = await connectAsRoot(context, folder);
  const present = await awaitUsers(context, client);
  const { header } = await client.auth.authStatus({});
  const storeId = (header?.clusterId ?? 0n).toString(16);
  const other = isAnew ? undefined : await whyOtherStore(folder.path, client, header);
  if (other !== undefined) throw new Failure("error", `Cannot create the users: ${other}`);
  const users = await applyUsers(client, cluster, folder, present, password);
  const history = await readHistory(client);
  // Programs that knew an earlier cluster refuse this one until it is accepted.
  if (history !== undefined && (isAnew || history.vouchedMillis === 0))
    await acceptStore(client, history);
  // The Helm chart's folder has no authority, and cannot be written.
  const isRecordable = (await folder.read(records.id)) !== undefined;
  if (isRecordable) await recordStore(folder, cluster, storeId);
  const replacement = await readReplacement(folder);
  await folder.save();
  const tokens = await applyTokens(client, {
    secrets,
    hasAgents: hostsWith(cluster, "agent").length > 0,
    keepsFormer: replacement.step === "trust" || replacement.step === "switch",
    keepsAnonymous: keepAnonymous,
  });
  if (replacement.step === "distrust") {
    // Write the file first, so that the store never has a password that nobody knows.
    password = createSecret();
    await folder.write("admin/root-password", `${password}\n`);
    await folder.save();
    await client.auth.userChangePassword({ name: "root", password });
    await folder.write(records.replacement, JSON.stringify({ ...replacement, step: "done" }));
  }
  await folder.save();
  const isPasswordRight = await isRootPassword(client, password);
  const { added, unlisted } = users;
  const revoked = [...users.revoked, ...tokens.revoked];
  const left = [...users.left, ...tokens.left];
  await output.print({ added, revoked, left, unlisted, isPasswordRight }, () => {
    const lines = [
      `Authentication is enabled. ${added.length === 0 ? "All users exist." : `New users: ${added.join(", ")}.`}`,
      ...revoked.map((what) => `Took back ${what}.`),
      ...left,
      ...unlisted.map(
        (user) =>
          `Not in the list, and perhaps made by hand. If not: quoratectl user delete ${user}`,
      ),
      ...(replacement.step === "distrust"
        ? ["The authority is replaced, and root has a new password."]
        : []),
      isPasswordRight
        ? `The password of root, for the console and for agents, is in "${passwordFile}". To act as root:`
        : 'Root has a password that this folder lacks; "quoratectl user passwd root" sets another. To act as root:',
      `  export QUORATECTL_PROFILE=${resolve(profile)}`,
    ];
    return `${lines.join("\n")}\n`;
  });
  if (tokens.oldAgents.length > 0) {
    throw new Failure(
      "error",
      `Callers without a token still read the catalog, because DNS needs their right on the agents of an earlier release: ${tokens.oldAgents.join(", ")}. ` +
        "Upgrade these agents, and run the command again.",
    );
  }
}
