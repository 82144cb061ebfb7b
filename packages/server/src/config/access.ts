/** The settings that say how users are known. */
import { readFileSync } from "node:fs";
import { messageOf, parseDuration } from "@quorate/platform";
import type { AccessOptions } from "../services/auth/access.ts";
import { jwtMethods, JwtTokens } from "../services/auth/jwt.ts";
import type { TextReader } from "./text-reader.ts";

/**
 * Reads the flags `auth-token`, `auth-token-ttl`, `bcrypt-cost`, `client-cert-auth` and
 * `require-users`.
 */
export function readAccess(reader: TextReader): AccessOptions {
  const [provider = "", ...options] = reader.list("auth-token");
  const bcryptCost = reader.integer("bcrypt-cost", 4);
  if (bcryptCost > 31) reader.refuse("bcrypt-cost", "expected 4 to 31");
  const isSimple = provider === "simple" && options.length === 0;
  if (!isSimple && provider !== "jwt")
    reader.refuse("auth-token", "expected simple, or jwt with its options");
  const hasCertificateUsers = reader.boolean("client-cert-auth");
  const requiresUsers = reader.boolean("require-users");
  if (requiresUsers && !hasCertificateUsers)
    reader.refuse(
      "require-users",
      "nobody could create users; expected --client-cert-auth as well",
    );
  return {
    jwt: provider === "jwt" ? readJwt(options, reader) : undefined,
    tokenTtlMillis: (reader.integer("auth-token-ttl", 0) || 300) * 1_000,
    bcryptCost,
    hasCertificateUsers,
    requiresUsers,
  };
}

/** Options such as `sign-method=RS256`, `pub-key=FILE`, `priv-key=FILE` and `ttl=10m`. */
function readJwt(options: readonly string[], reader: TextReader): JwtTokens | undefined {
  const given = new Map<string, string>();
  for (const option of options) {
    const [, name = "", value = ""] = /^([^=]*)=(.*)$/.exec(option) ?? [];
    given.set(name, value);
    if (optionNames.includes(name)) continue;
    reader.refuse("auth-token", `"${option}" is none of ${optionNames.join("=, ")}=`);
    return undefined;
  }
  const method = given.get("sign-method") ?? "";
  const ttlMillis = parseDuration(given.get("ttl") ?? "5m") ?? 0;
  try {
    if (!jwtMethods.includes(method))
      throw new Error(`expected sign-method= with one of ${jwtMethods.join(", ")}`);
    if (ttlMillis <= 0) throw new Error("expected ttl= with a duration such as 5m");
    const read = (name: string): Buffer | undefined => {
      const path = given.get(name);
      return path === undefined ? undefined : readFileSync(path);
    };
    const privateKey = read("priv-key");
    const publicKey = read("pub-key");
    return new JwtTokens({ method, privateKey, publicKey, ttlMillis });
  } catch (error) {
    reader.refuse("auth-token", messageOf(error));
    return undefined;
  }
}

const optionNames: readonly string[] = ["sign-method", "pub-key", "priv-key", "ttl"];
