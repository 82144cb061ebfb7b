/** Consul's files of services and checks, in JSON or HCL. */
import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import {
  type CheckRegistration,
  parseCheck,
  parseHclAsJson,
  parseService,
  type ServiceRegistration,
} from "@quorate/consul-api";
import { codeOf, decodeText, messageOf } from "@quorate/platform";
import type { AllowedTargets, CheckDefinition } from "@quorate/registry";
import type { Script } from "./prober.ts";
import { refuseMisspeltDeclaration, toRequests } from "./service-file-forms.ts";

/** What the files of a directory declare. */
export interface Declared {
  readonly services: readonly ServiceRegistration[];
  readonly checks: readonly CheckRegistration[];
  /** All declared checks by id: those inside services, and the separate ones. */
  readonly allChecks: ReadonlyMap<string, CheckDefinition>;
  /** The commands of script checks, by check id. */
  readonly scripts: ReadonlyMap<string, Script>;
  /** Keys that declare nothing, such as the settings of a Consul agent, each with its file. */
  readonly ignored: readonly string[];
}

/** The settings of an agent that decide what its files may declare. */
export interface FileRules {
  readonly allowedTargets: AllowedTargets;
  readonly enableLocalScriptChecks?: boolean | undefined;
}

/** Called for a file that cannot be read or is invalid. If it returns, that file is skipped. */
export type OnBroken = (path: string, error: unknown) => void;

const rethrow: OnBroken = (_, error) => {
  throw error;
};

/** The text of each file that counts, by its path. */
export async function readServiceFiles(
  directory: string,
  onBroken: OnBroken = rethrow,
): Promise<ReadonlyMap<string, string>> {
  const files = new Map<string, string>();
  // Editors and Kubernetes keep their own files under names that begin with a dot.
  const names = await readdir(directory).catch((error: unknown) => {
    if (codeOf(error) !== "EACCES") throw error;
    onBroken(directory, error);
    return [];
  });
  for (const name of names.filter((each) => /^[^.#].*\.(json|hcl)$/i.test(each)).sort()) {
    const path = join(directory, name);
    if ((await stat(path).catch(() => undefined))?.isDirectory() === true) continue;
    await readServiceFile(path).then(
      (text) => files.set(path, text),
      (error: unknown) => onBroken(path, error),
    );
  }
  return files;
}

/** The text of one file. @throws If it cannot be read. */
export async function readServiceFile(path: string): Promise<string> {
  const bytes = await readFile(path).catch((cause: unknown) => {
    throw new Error(`${path}: the file cannot be read (${String(codeOf(cause))})`, { cause });
  });
  const decoded = decodeText(bytes);
  if ("wrongLine" in decoded) throw new Error(`${path}: line ${decoded.wrongLine} is not UTF-8`);
  return decoded.text;
}

/** Whether a file has nothing in it, as while it is being written, or after that has failed. */
export function isEmpty(text: string): boolean {
  return ["", "null"].includes(text.trim());
}

/** What is wrong with an empty file. */
export function emptyProblem(path: string): string {
  return `${path}: the file is empty; to declare nothing, delete it or write {}`;
}

/**
 * Reads `service`, `services`, `check` and `checks` of each file.
 *
 * @param onBroken - Gets an error that names the file.
 */
export function parseServiceFiles(
  files: ReadonlyMap<string, string>,
  rules: FileRules,
  onBroken: OnBroken = rethrow,
): Declared {
  const services = new Map<string, ServiceRegistration>();
  const checks: CheckRegistration[] = [];
  const allChecks = new Map<string, CheckDefinition>();
  const scripts = new Map<string, Script>();
  const ignored: string[] = [];
  const onScript = (definition: CheckDefinition, args: readonly string[]): void => {
    if (rules.enableLocalScriptChecks !== true)
      throw new Error(`check "${definition.id}": a script needs --enable-local-script-checks`);
    scripts.set(definition.id, { definition, args });
  };
  const addCheck = (check: CheckDefinition): void => {
    const refusal = rules.allowedTargets.refusalOf(check.probe);
    if (refusal !== undefined) throw new Error(`check "${check.id}": ${refusal}`);
    add(allChecks, check.id, check);
  };
  const declare = (path: string, key: string, value: unknown): void => {
    const onIgnored = (inner: string): void => void ignored.push(`${path}: ${inner}`);
    if (/^services?$/i.test(key)) {
      const items = toRequests("service", value, key, onIgnored);
      for (const service of items.map((item) => parseService(item, { onScript }))) {
        add(services, service.definition.id, service);
        service.definition.checks.forEach(addCheck);
      }
    } else if (/^checks?$/i.test(key)) {
      const items = toRequests("check", value, key, onIgnored);
      for (const check of items.map((item) => parseCheck(item, false, { onScript }))) {
        checks.push(check);
        addCheck(check.definition);
      }
    } else {
      refuseMisspeltDeclaration(key);
      onIgnored(key);
    }
  };
  for (const [path, text] of files) {
    try {
      const content = parseContent(path, text);
      if (typeof content !== "object" || content === null || Array.isArray(content))
        throw new Error("expected an object with service or services");
      for (const [key, value] of Object.entries(content)) declare(path, key, value);
    } catch (error) {
      onBroken(path, new Error(`${path}: ${messageOf(error)}`, { cause: error }));
      // Start again without this file, because part of it may have been accepted already.
      return parseServiceFiles(
        new Map([...files].filter(([each]) => each !== path)),
        rules,
        onBroken,
      );
    }
  }
  return { services: [...services.values()], checks, allChecks, scripts, ignored };
}

function parseContent(path: string, text: string): unknown {
  if (isEmpty(text)) return {};
  return /\.hcl$/i.test(path) ? parseHclAsJson(text) : JSON.parse(text);
}

function add<Item>(items: Map<string, Item>, id: string, item: Item): void {
  if (items.has(id)) throw new Error(`the id "${id}" is used twice; give each its own id`);
  items.set(id, item);
}
