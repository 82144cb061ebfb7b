/**
 * The replacement of a cluster's authorities while it runs. Each step is installed on all hosts
 * before the next, so any two hosts are at most one step apart, and those accept each other.
 *
 * | step       | hosts trust | hosts present | senders' tokens     |
 * | ---------- | ----------- | ------------- | ------------------- |
 * | `trust`    | old and new | old           | old in use, and new |
 * | `switch`   | old and new | new           | new in use, and old |
 * | `distrust` | new         | new           | new                 |
 *
 * The tokens for agents are new from the first step on, and `--users` revokes the old ones after
 * the last.
 *
 * Root's new password comes last, since the old authority can issue a root certificate until then.
 * A folder that replaces a lost one lacks the old credentials, so `install` reads them from the
 * files on the host.
 */
import { X509Certificate } from "node:crypto";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { readBytes } from "@quorate/operations";
import { z } from "zod";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { storeRecord } from "../program/init-folder.ts";
import type { Cluster } from "./cluster-file.ts";
import { createSecret, type Folder, parseRecord } from "./folder.ts";
import { findObstacle } from "./handshake.ts";
import { listenersOf } from "./settings.ts";

/** The latest step of a replacement. */
export interface Replacement {
  readonly step: "trust" | "switch" | "distrust" | "done";
  /** Increases with each step, even from a lost folder to its successor. */
  readonly serial: number;
  /** The fingerprints of the former authorities. By them a host recognises its cluster. */
  readonly replaced: readonly string[];
}

/** The form of a {@link Replacement} in a file. */
export const replacementSchema: z.ZodType<Replacement> = z.object({
  step: z.enum(["trust", "switch", "distrust", "done"]),
  serial: z.number(),
  replaced: z.array(z.string()),
});

/** The files of a folder that say which cluster it is for. */
export const records = {
  id: "authority/cluster-id",
  replacement: "authority/replacement.json",
  tokens: "authority/sender-tokens",
} as const;

/** Programs read changed certificates every two seconds. */
const reloadMillis = 2_500;

/** The certificates in a PEM file. */
export function certificatesIn(pem = ""): readonly X509Certificate[] {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  return blocks.map((block) => new X509Certificate(block));
}

/** The latest step; `done` if the authorities have never been replaced. */
export async function readReplacement(folder: Folder): Promise<Replacement> {
  const text = await folder.read(records.replacement);
  if (text === undefined) return { step: "done", serial: 0, replaced: [] };
  return parseRecord(join(folder.path, records.replacement), text, replacementSchema);
}

/** Changes the folder `authority` for the next step. @returns That step. */
export async function advance(
  { now }: Context,
  folder: Folder,
  formerFile: string | undefined,
): Promise<Replacement["step"]> {
  const last = await readReplacement(folder);
  const given = formerFile === undefined ? [] : await readAuthorities(formerFile);
  const trusted = certificatesIn(await folder.read("authority/ca-trusted.crt"));
  const former = [...new Map([...trusted, ...given].map((each) => [each.fingerprint256, each]))];
  if (former.length === 0) {
    throw new Failure(
      "invalidInput",
      `Cannot replace the authority: "${folder.path}" has none. If the folder is lost, expected ` +
        "--former-ca with the ca.crt of a client, or of a host in /etc/quorate/ROLE.",
    );
  }
  const tokens = (await folder.read(records.tokens))?.match(/.+/g) ?? [];
  const take = async (step: Replacement["step"], lines: readonly string[], more: string[] = []) => {
    const replaced = [...new Set([...last.replaced, ...more])];
    const next: Replacement = { step, serial: Math.max(now(), last.serial + 1), replaced };
    await folder.write(records.replacement, JSON.stringify(next));
    await folder.write(records.tokens, `${lines.join("\n")}\n`);
    return step;
  };
  if (last.step === "done" || given.some((each) => !last.replaced.includes(each.fingerprint256))) {
    for (const name of ["ca.crt", "ca.key", "peer-ca.crt", "peer-ca.key"])
      await folder.move(`authority/${name}`, `authority/replaced/${now()}/${name}`);
    for (const name of await folder.list("tokens")) await folder.write(`tokens/${name}`, "");
    await folder.write("authority/ca-trusted.crt", former.map(([, each]) => each).join(""));
    if (formerFile !== undefined) await folder.keep(storeRecord, () => "unknown");
    const fingerprints = former.map(([fingerprint]) => fingerprint);
    return take("trust", [...tokens, createSecret()], fingerprints);
  }
  if (last.step === "trust") return take("switch", [...tokens.slice(-1), ...tokens.slice(0, -1)]);
  if (last.step === "distrust") return last.step;
  for (const stem of ["ca", "peer-ca"]) await folder.write(`authority/${stem}-trusted.crt`, "");
  return take("distrust", tokens.slice(0, 1));
}

async function readAuthorities(file: string): Promise<readonly X509Certificate[]> {
  const text = Buffer.from(await readBytes(file)).toString();
  try {
    const found = certificatesIn(text);
    if (found.length > 0 && found.every(({ ca }) => ca)) return found;
  } catch {
    // A damaged certificate gets the same error message.
  }
  throw new Failure("invalidInput", `Cannot use "${file}": expected the ca.crt of the cluster`);
}

/** Fails unless all members, aggregators and routers work with root's files of the next step. */
export async function checkHostsAreReady(
  { signal }: Context,
  folder: Folder,
  cluster: Cluster,
  isForced: boolean,
): Promise<void> {
  const files = ["ca.crt", "tls.crt", "tls.key"].map((name) => folder.read(`admin/${name}`));
  const [ca = "", cert = "", key = ""] = await Promise.all(files);
  const listeners = (["client", "aggregator", "router"] as const).flatMap((port) =>
    listenersOf(cluster, port),
  );
  const find = () => findObstacle(listeners, { ca, cert, key });
  const obstacle = (await find()) && (await delay(reloadMillis, undefined, { signal }).then(find));
  if (obstacle === undefined || (isForced && !obstacle.isDistrust)) return;
  const advice = obstacle.isDistrust
    ? "First install the present folders on all hosts."
    : "Start that host, or give --force and install it once it is back.";
  throw new Failure("error", `Cannot take the next step: ${obstacle.reason}. ${advice}`);
}
