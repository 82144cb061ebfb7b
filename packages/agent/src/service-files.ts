/** Consul's JSON files of services and checks. */
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import {
  type CheckRegistration,
  parseCheck,
  parseJson,
  parseService,
  type ServiceRegistration,
} from "@quorate/consul-api";
import { decodeText, messageOf } from "@quorate/platform";

/** What the files of a directory declare. */
export interface Declared {
  readonly services: readonly ServiceRegistration[];
  readonly checks: readonly CheckRegistration[];
}

/** The text of each file that counts, by its path. @throws For one that cannot be read. */
export async function readServiceFiles(directory: string): Promise<ReadonlyMap<string, string>> {
  const files = new Map<string, string>();
  // Editors and Kubernetes keep their own files under names that begin with a dot.
  for (const name of (await readdir(directory))
    .filter((each) => /^[^.#].*\.(json|hcl)$/i.test(each))
    .sort()) {
    const path = join(directory, name);
    if (/hcl$/i.test(name))
      throw new Error(`${path}: HCL is not supported; write the file in JSON`);
    const decoded = decodeText(await readFile(path));
    if ("wrongLine" in decoded) throw new Error(`${path}: line ${decoded.wrongLine} is not UTF-8`);
    files.set(path, decoded.text);
  }
  return files;
}

/**
 * Reads `service`, `services`, `check` and `checks` of each file.
 *
 * @param onIgnored - Gets the other keys, such as the settings of a Consul agent.
 * @throws An error that names the file.
 */
export function parseServiceFiles(
  files: ReadonlyMap<string, string>,
  onIgnored: (path: string, key: string) => void,
): Declared {
  const services = new Map<string, ServiceRegistration>();
  const checks = new Map<string, CheckRegistration>();
  for (const [path, text] of files) {
    try {
      const content = parseJson(Buffer.from(text));
      if (typeof content !== "object" || content === null || Array.isArray(content))
        throw new Error("expected an object with service or services");
      for (const [key, value] of Object.entries(content)) {
        const items: unknown[] = [value ?? []].flat();
        if (/^services?$/i.test(key)) for (const item of items) add(services, parseService(item));
        else if (/^checks?$/i.test(key)) for (const item of items) add(checks, parseCheck(item));
        else onIgnored(path, key);
      }
    } catch (error) {
      throw new Error(`${path}: ${messageOf(error)}`, { cause: error });
    }
  }
  return { services: [...services.values()], checks: [...checks.values()] };
}

function add<Item extends ServiceRegistration | CheckRegistration>(
  items: Map<string, Item>,
  item: Item,
): void {
  const { id } = item.definition;
  if (items.has(id)) throw new Error(`the id "${id}" is used twice; give each its own id`);
  items.set(id, item);
}
