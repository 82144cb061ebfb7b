/**
 * Encrypts the probes that have secrets, for a node whose only record is the store. The keys are
 * beside the catalog, where only agents may read:
 *
 * ```text
 * <prefix>check-keys/<key id>     32 random bytes, in base64url
 * ```
 *
 * A sealed probe is `<key id>.<nonce>.<tag>.<text>`, from AES-256-GCM. It opens only for the node
 * and the check that it was made for, so nobody can have a copy of it sent to another host. The
 * nonce is a keyed hash of all that: an unchanged registration then writes nothing.
 */
import {
  createCipheriv,
  createDecipheriv,
  createHmac,
  hkdfSync,
  randomBytes,
  randomUUID,
} from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { Client } from "@quorate/client";
import type { CheckDefinition, Probe } from "../definitions.ts";
import { CatalogError, isDenied } from "../errors.ts";
import { type CatalogKeys, toProbe } from "../rows.ts";
import {
  conceal,
  concealedOf,
  hasSecrets,
  type HttpProbe,
  publicDetailsOf,
} from "./concealed-probe.ts";

const cipher = "aes-256-gcm";
const authTagLength = 16;

/** The keys of a catalog. Its methods throw {@link CatalogError} and errors of the store. */
export class CheckKeys {
  /** Whether the store has refused the last use of the keys. */
  wasDenied = false;
  readonly #client: Client;
  readonly #prefix: string;
  /** The keys that this process has read, by id. */
  readonly #keys = new Map<string, string>();
  #syncing: Promise<readonly [id: string, key: string]> | undefined;

  constructor(client: Client, { checkKeysRoot }: CatalogKeys) {
    this.#client = client;
    this.#prefix = checkKeysRoot;
  }

  /** The checks of a node as they may be stored. Only those with secrets need the store. */
  async seal(node: string, checks: readonly CheckDefinition[]): Promise<CheckDefinition[]> {
    const sealOne = async (check: CheckDefinition): Promise<CheckDefinition> => {
      const { id, probe } = check;
      if (!isExposed(check)) return check;
      if (probe.kind === "external")
        return { ...check, probe: { ...probe, details: publicDetailsOf(probe.details ?? {}) } };
      if (probe.kind !== "http") return check;
      const [keyId, key] = await this.#sync();
      const sealed = `${keyId}.${encrypt(key, placeOf(node, id), JSON.stringify(probe))}`;
      return { ...check, probe: conceal(probe, sealed) };
    };
    return await Promise.all(checks.map(sealOne));
  }

  /** The probe that was sealed; undefined if its key is lost, or it was made for another check. */
  async open(node: string, checkId: string, sealed: string): Promise<HttpProbe | undefined> {
    const [keyId = "", ...parts] = sealed.split(".");
    if (sealed !== "" && !this.#keys.has(keyId)) await this.#read();
    const key = this.#keys.get(keyId);
    const probe = key === undefined ? undefined : decrypt(key, placeOf(node, checkId), parts);
    return probe?.kind === "http" ? probe : undefined;
  }

  /** Writes back the keys that a restore has taken from the store. */
  async repair(): Promise<void> {
    if (this.#keys.size > 0) await this.#sync();
  }

  /** Makes sure that the store has all known keys, and at least one. @returns The key to use. */
  #sync(): Promise<readonly [id: string, key: string]> {
    const sync = async (): Promise<readonly [string, string]> => {
      const stored = await this.#read();
      const [first = [randomUUID(), randomBytes(32).toString("base64url")] as const] = this.#keys;
      for (const [id, key] of new Map([first, ...this.#keys]))
        if (!stored.has(id)) await this.#client.put(this.#prefix + id, key).catch(this.#explain);
      this.#keys.set(...first);
      return first;
    };
    return (this.#syncing ??= sync().finally(() => (this.#syncing = undefined)));
  }

  /** @returns The ids of the keys that the store has. */
  async #read(): Promise<ReadonlySet<string>> {
    const { kvs } = await this.#client.getAll({ prefix: this.#prefix }).catch(this.#explain);
    this.wasDenied = false;
    const stored = new Map(kvs.map((kv) => [kv.keyText().slice(this.#prefix.length), kv.text()]));
    for (const [id, key] of stored) this.#keys.set(id, key);
    return new Set(stored.keys());
  }

  readonly #explain = (error: unknown): never => {
    if (!isDenied(error)) throw error;
    this.wasDenied = true;
    throw new CatalogError(
      "outdated",
      `Cannot keep the headers, body or URL of a check secret: the store's user needs readwrite on ${this.#prefix}; "quoratectl init --users" gives it to agents`,
    );
  };
}

/** Whether a check would show secrets if it were stored as it is. */
export function isExposed({ probe }: CheckDefinition): boolean {
  if (probe.kind !== "external") return hasSecrets(probe);
  if (probe.details === undefined || concealedOf(probe) !== undefined) return false;
  return !isDeepStrictEqual(probe.details, publicDetailsOf(probe.details));
}

function placeOf(node: string, checkId: string): Buffer {
  return Buffer.from(JSON.stringify([node, checkId]));
}

function derive(key: string, purpose: "nonce" | "text"): Buffer {
  return Buffer.from(hkdfSync("sha256", key, "", purpose, 32));
}

function encrypt(key: string, place: Buffer, text: string): string {
  const hash = createHmac("sha256", derive(key, "nonce")).update(place).update(text).digest();
  const nonce = hash.subarray(0, 12);
  const encryption = createCipheriv(cipher, derive(key, "text"), nonce, { authTagLength });
  encryption.setAAD(place);
  const bytes = Buffer.concat([encryption.update(text), encryption.final()]);
  return [nonce, encryption.getAuthTag(), bytes]
    .map((each) => each.toString("base64url"))
    .join(".");
}

function decrypt(key: string, place: Buffer, parts: readonly string[]): Probe | undefined {
  const [nonce, tag, bytes] = parts.map((each) => Buffer.from(each, "base64url"));
  if (nonce === undefined || tag === undefined || bytes === undefined) return undefined;
  try {
    const decryption = createDecipheriv(cipher, derive(key, "text"), nonce, { authTagLength });
    decryption.setAAD(place).setAuthTag(tag);
    const text = Buffer.concat([decryption.update(bytes), decryption.final()]).toString();
    return toProbe(JSON.parse(text));
  } catch {
    return undefined;
  }
}
