/** Advice after a failed start. It completes the sentence that names the cause. */
import { existsSync } from "node:fs";
import { join, relative } from "node:path";
import { ListenError } from "@quorate/grpc";
import { DirectoryInUseError } from "@quorate/member";
import { FileSystemError } from "@quorate/platform";
import type { ServerOptions } from "./config/options.ts";
import type { Setting } from "./config/setting.ts";
import { tryToListen } from "./listen-address.ts";

/** How the failed start was requested. */
export interface FailedStart {
  readonly options: ServerOptions;
  readonly settings: ReadonlyMap<string, Setting>;
  /** The command that starts this program; see {@link commandName}. */
  readonly command: string;
}

/**
 * Names the setting to change. If addresses or directories are taken by another cluster of one
 * member, returns a complete command that starts this one beside it.
 */
export async function remedyFor(error: unknown, start: FailedStart): Promise<string> {
  const { member, cluster } = start.options;
  if (error instanceof FileSystemError) {
    const isLog = member.walDirectory !== undefined && error.path.startsWith(member.walDirectory);
    const name = isLog ? "wal-dir" : "data-dir";
    const choice = `choose a directory that this user may write, with ${labelOf(name, start)}`;
    // Another directory would leave the member's data behind.
    const hasData = error.errno === "EACCES" && existsSync(join(member.dataDirectory, "member"));
    return hasData ? `; give the member's files back to this user, with chown -R` : `; ${choice}`;
  }
  if (!(error instanceof ListenError || error instanceof DirectoryInUseError)) return "";
  const taken = await findTaken(start);
  if (error instanceof DirectoryInUseError) taken.unshift(error.setting);
  const isAlone = cluster.initialCluster.size === 1;
  const isTyped = [...start.settings.values()].every(({ origin }) => typed.has(origin));
  const changes = isAlone && isTyped ? await replace(taken, start) : undefined;
  if (changes !== undefined) return `; start beside it with: ${commandWith(changes, start)}`;
  return `; choose another with ${taken.map((name) => labelOf(name, start)).join(" and ")}`;
}

/**
 * The command that starts this program again.
 *
 * @param program - The path of the script that Node runs.
 */
export function commandName(
  environment: Readonly<Record<string, string | undefined>>,
  program: string,
): string {
  if (environment["npm_lifecycle_event"] === "start") return "npm start --";
  if (environment["npm_lifecycle_event"] === "npx") return "npx quorate";
  // A host with the archive or the Debian package may have no other Node.
  const launcher = program.replace(/\/lib\/quorate\/dist\/bin\/quorate\.js$/, "/bin/quorate");
  if (launcher !== program) return quote(launcher);
  const path = relative("", program);
  const shown = path.startsWith("..") ? program : path;
  return /\.[cm]?[jt]s$/.test(shown) ? `node ${quote(shown)}` : quote(shown);
}

const typed: ReadonlySet<string> = new Set(["command line", "environment", "default"]);

/** The settings with listeners, each with the settings that announce the same addresses. */
const listeners = {
  "listen-client-urls": ["advertise-client-urls"],
  "listen-peer-urls": ["initial-advertise-peer-urls", "initial-cluster"],
  "listen-client-http-urls": [],
  "listen-metrics-urls": [],
} as const satisfies Readonly<Record<string, readonly string[]>>;

async function findTaken({ settings }: FailedStart): Promise<string[]> {
  const taken: string[] = [];
  for (const name of Object.keys(listeners)) {
    if (!(await isFree(settings.get(name)?.text ?? ""))) taken.push(name);
  }
  return taken;
}

async function isFree(urls: string): Promise<boolean> {
  try {
    await tryToListen(urls.split(",").filter((url) => url !== ""));
    return true;
  } catch {
    return false;
  }
}

/** New texts for the settings that are taken, by name; undefined if no free ports are found. */
async function replace(
  taken: readonly string[],
  { settings }: FailedStart,
): Promise<ReadonlyMap<string, string> | undefined> {
  const changes = new Map<string, string>();
  for (const name of taken) {
    const { text = "" } = settings.get(name) ?? {};
    if (!isListener(name)) {
      let copy = 2;
      while (existsSync(`${text}-${copy}`)) copy += 1;
      changes.set(name, `${text}-${copy}`);
      continue;
    }
    const distance = await findDistance(text);
    if (distance === undefined) return undefined;
    changes.set(name, movePorts(text, distance));
    for (const follower of listeners[name]) {
      const setting = settings.get(follower);
      if (setting === undefined || setting.origin === "default") continue;
      changes.set(follower, movePorts(setting.text, distance));
    }
  }
  return changes;
}

/** 2379 becomes 12379 or, if that is taken as well, 22379: easy to recognise. */
async function findDistance(urls: string): Promise<number | undefined> {
  for (let distance = 10_000; distance <= 50_000; distance += 10_000) {
    if (await isFree(movePorts(urls, distance))) return distance;
  }
  return undefined;
}

function movePorts(urls: string, distance: number): string {
  return urls.replace(/:(\d+)(?=\/?(,|$))/g, (_, port: string) => {
    return `:${(Number(port) + distance) % 65_536}`;
  });
}

/** Repeats the command with the changes. Changed environment variables precede it. */
function commandWith(
  changes: ReadonlyMap<string, string>,
  { settings, command }: FailedStart,
): string {
  const variables: string[] = [];
  const flags: string[] = [];
  for (const [name, { text, origin, label }] of settings) {
    const change = changes.get(name);
    if (origin === "environment") {
      if (change !== undefined) variables.push(`${label}=${quote(change)}`);
    } else if (origin === "command line" || change !== undefined) {
      flags.push(`--${name}=${quote(change ?? text)}`);
    }
  }
  return [...variables, command, ...flags].join(" ");
}

function quote(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`;
}

function labelOf(name: string, { settings }: FailedStart): string {
  return settings.get(name)?.label ?? `--${name}`;
}

function isListener(name: string): name is keyof typeof listeners {
  return Object.hasOwn(listeners, name);
}
