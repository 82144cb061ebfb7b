/** `quoratectl app add`: a user, a role and a profile for an application. */
import { readFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { type Client, isServiceName } from "@quorate/client";
import { shellWord } from "@quorate/operations";
import { CommandLineError } from "@quorate/program";
import { defaultRegistryRoot } from "@quorate/recipes";
import { defaultCatalogRoot } from "@quorate/registry";
import { stringify } from "yaml";
import { type Grants, namePattern } from "../init/cluster-file.ts";
import { createSecret, Folder } from "../init/folder.ts";
import { markAsListed } from "../init/given.ts";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { checkName, grant, readRights, roleOf } from "./app-rights.ts";

/** Flags of `quoratectl app add`. */
export interface AppFlags extends Grants {
  readonly register: readonly string[];
  readonly discover: boolean;
  readonly lock: readonly string[];
  readonly lead: readonly string[];
  readonly rules: boolean;
  readonly cluster: string | undefined;
  readonly out: string | undefined;
}

/** Creates whatever is missing. It is safe to repeat, and never revokes a permission. */
export async function add(
  context: Context,
  flags: AppFlags,
  [name = ""]: readonly string[],
): Promise<void> {
  const grants = grantsOf(name, flags);
  const { cluster, out } = flags;
  const list =
    cluster === undefined
      ? undefined
      : await (await import("../init/add-client.ts")).openList(context, cluster, out);
  await using own = list?.client;
  const client = own ?? (await context.client());
  const { auth } = client;
  await checkName(client, name, list?.clients);
  let profile = await list?.add(name);
  const role = roleOf(name);
  if (!(await auth.roleList({})).roles.includes(role)) await auth.roleAdd({ name: role });
  if (!(await auth.userList({})).users.includes(name)) {
    if (list === undefined) profile = await addWithPassword(context, client, name, out ?? name);
    else await auth.userAdd({ name, options: { noPassword: true } });
  }
  if (list !== undefined) await markAsListed(client, name);
  await grant(client, name, grants);
  const { sentences, ...rights } = await readRights(client, name);
  const isEnforced = (await auth.authStatus({}).catch(() => ({ enabled: true }))).enabled;
  await context.output.print({ user: name, ...rights, profile, isEnforced }, () => {
    const lines = [
      ...sentences,
      ...(isEnforced ? [] : ["Authentication is not enabled, so every client may do everything."]),
      ...(profile === undefined
        ? ["Its credentials stay as they are."]
        : [
            "Give the application the folder of this file, which holds its secret, and set:",
            `  QUORATE_APP_PROFILE=${shellWord(resolve(profile), "FILE")}`,
          ]),
    ];
    return `${lines.join("\n")}\n`;
  });
}

function grantsOf(name: string, flags: AppFlags): Grants {
  const given = [...flags.lock, ...flags.lead, ...flags.read, ...flags.write];
  const problems = [
    ...(namePattern.test(name) && !/^(root$|quorate-)/.test(name)
      ? []
      : [
          `"${name}": expected a name of small letters, digits, ".", "_" and "-", other than root and quorate-...`,
        ]),
    ...flags.register
      .filter((each) => !isServiceName(each))
      .map((each) => `--register "${each}": expected letters, digits, ".", "_" and "-"`),
    ...given
      .filter((each) => /^$|\*(\/|$)/.test(each))
      .map((each) => `"${each}": expected a name or the start of the keys; "*" is no wildcard`),
  ];
  if (problems.length > 0) throw new CommandLineError(problems);
  const write = [
    ...flags.register.map((service) => `${defaultRegistryRoot}${service}/`),
    ...[...flags.lock, ...flags.lead].map((each) => `${each}/`),
    ...flags.write,
  ];
  const read = [
    ...(flags.discover ? [defaultCatalogRoot, defaultRegistryRoot] : []),
    ...(flags.rules ? ["_kv/"] : []),
    ...flags.read,
  ];
  return { read: read.filter((prefix) => !write.includes(prefix)), write };
}

/**
 * Writes the files before the user, so that the password cannot get lost.
 * @returns The profile's path.
 */
async function addWithPassword(
  { globals, initFolder, output }: Context,
  { auth }: Client,
  name: string,
  path: string,
): Promise<string> {
  if (initFolder !== undefined)
    throw new Failure(
      "invalidInput",
      `Cannot add "${name}": it needs a certificate of this cluster. Add --cluster FILE, with the list of hosts.`,
    );
  const folder = new Folder(path);
  if (
    (await folder.list("")).some(
      (file) => !["profile.yaml", "password", "ca.crt", ".gitignore"].includes(file),
    )
  )
    throw new Failure(
      "invalidInput",
      `Cannot write to "${path}": it has other files. Name a new folder with --out.`,
    );
  const { endpoints, cacert } = globals;
  if (cacert !== undefined) await folder.write("ca.crt", await readFile(cacert, "utf8"));
  await folder.keep(".gitignore", () => "*");
  const password = await folder.keep("password", createSecret);
  const settings = {
    endpoints,
    user: name,
    "password-file": "password",
    ...(cacert && { cacert: "ca.crt" }),
  };
  await folder.write("profile.yaml", stringify(settings));
  await folder.save();
  await auth.userAdd({ name, password });
  if (globals.cert !== undefined)
    output.note("If the store requires client certificates, add cert and key to the profile.");
  return join(path, "profile.yaml");
}
