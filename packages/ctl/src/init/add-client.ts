/**
 * Adds an application to a cluster's list and folder, so that `init` renews its certificate with
 * all others.
 */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Client } from "@quorate/client";
import { parseDocument } from "yaml";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { readText } from "../program/text-file.ts";
import { parseCluster } from "./cluster-file.ts";
import { Folder } from "./folder.ts";
import { connectAsRoot, folderPathOf } from "./init.ts";
import { writeFolder } from "./write-folder.ts";

/** A cluster's list, and a client that is connected to its store as root. */
export interface ClientList {
  readonly client: Client;
  /** The names of the listed clients. */
  readonly clients: readonly string[];
  /** Lists a client, and writes only its folder. @returns The path of its profile. */
  add(name: string): Promise<string>;
}

/** Reads a cluster's list. Changes nothing. */
export async function openList(
  context: Context,
  file: string,
  out: string | undefined,
): Promise<ClientList> {
  const { text } = await readText(file, context.input);
  const cluster = parseCluster(file, text);
  const folder = new Folder(folderPathOf(file, out));
  if ((await folder.read("admin/profile.yaml")) === undefined)
    throw new Failure(
      "io",
      `Cannot find the folder "${folder.path}" of this list: name it with --out`,
    );
  const add = async (name: string): Promise<string> => {
    const clients = { [name]: { read: [], write: [] }, ...cluster.clients };
    await writeFolder(context, folder, { ...cluster, clients }, false);
    if (!Object.hasOwn(cluster.clients, name)) {
      const document = parseDocument(text);
      document.setIn(["clients", name], document.createNode({}));
      await writeFile(file, document.toString({ lineWidth: 0 }));
    }
    await folder.save(`clients/${name}/`);
    return join(folder.path, "clients", name, "profile.yaml");
  };
  const client = await connectAsRoot(context, folder);
  return { client, clients: Object.keys(cluster.clients), add };
}
