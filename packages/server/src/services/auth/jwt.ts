/**
 * Tokens that say themselves whose they are, signed with a key of the operator. Any member can
 * check them without having seen them, also after a restart, and other programs can issue them.
 *
 * The header of a token names an algorithm; only the one that is configured is accepted. A token
 * must have `exp`, and is not valid before its `nbf` (RFC 7519, section 4.1).
 *
 * A member's tokens also name their cluster, and carry a mark of their user's password. With it,
 * any member can tell from its stored users alone whether the password has changed since.
 */
import {
  constants,
  createHmac,
  createPrivateKey,
  createPublicKey,
  sign,
  timingSafeEqual,
  verify,
  type KeyObject,
} from "node:crypto";
import { type Fields, parseFields } from "@quorate/platform";

import { TokenCache, type Identity } from "./tokens.ts";

/** Methods of signing, by their names in tokens. */
export const jwtMethods: readonly string[] = [
  ...["HS256", "HS384", "HS512", "RS256", "RS384", "RS512"],
  ...["PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"],
];

/** How tokens are signed. */
export interface JwtSettings {
  readonly method: string;
  /**
   * The signing key in PEM; for the methods HS..., the secret itself. Undefined if this member only
   * checks tokens.
   */
  readonly privateKey: Buffer | undefined;
  /** The public key in PEM; undefined if it is made from the private key. */
  readonly publicKey: Buffer | undefined;
  readonly ttlMillis: number;
}

/** Whose a signed token is. */
export interface SignedIdentity extends Identity {
  /** The mark of the user's password. The tokens of other programs and before 0.7.0 have none. */
  readonly passwordMark?: string;
}

interface Claims {
  readonly identity: SignedIdentity;
  readonly fromMillis: number;
  readonly untilMillis: number;
  /** The cluster's id. The tokens of other programs and of releases before 0.6.0 have none. */
  readonly cluster: unknown;
}

/** Signs and checks tokens. */
export class JwtTokens {
  readonly #method: string;
  readonly #ttlMillis: number;
  readonly #secret: Buffer | undefined;
  readonly #privateKey: KeyObject | undefined;
  readonly #publicKey: KeyObject | undefined;
  readonly #claims = new TokenCache<Claims>();

  /** @throws Error if a key cannot be used for the method. */
  constructor({ method, privateKey, publicKey, ttlMillis }: JwtSettings) {
    this.#method = method;
    this.#ttlMillis = ttlMillis;
    if (method.startsWith("HS")) {
      if (privateKey === undefined) throw new Error(`Cannot use ${method}: there is no priv-key`);
      if (privateKey.toString("latin1").trim() === "")
        throw new Error(`Cannot use ${method}: priv-key is empty, so anybody could sign tokens`);
      this.#secret = privateKey;
      return;
    }
    this.#privateKey = privateKey && createPrivateKey(privateKey);
    const given = publicKey ?? privateKey;
    if (given === undefined) throw new Error(`Cannot use ${method}: there is no pub-key`);
    this.#publicKey = createPublicKey(given);
    const [, wanted] = keyTypes.find(([start]) => method.startsWith(start)) ?? [];
    for (const key of [this.#privateKey, this.#publicKey])
      if (key !== undefined && typeOf(key) !== wanted)
        throw new Error(
          `Cannot use ${method}: a key is of type ${typeOf(key)}, expected ${wanted}`,
        );
    // This also throws for an RSA key that is too short for the method.
    const sample = Buffer.from(method);
    const signature = this.#sign(sample);
    if (signature !== undefined && !this.#isSigned(sample, signature))
      throw new Error(`Cannot use ${method}: pub-key does not belong to priv-key`);
  }

  /** @returns Undefined if this member has no key to sign with. */
  issue(identity: SignedIdentity, nowMillis: number, cluster?: string): string | undefined {
    const { user, authRevision, passwordMark } = identity;
    const exp = Math.floor((nowMillis + this.#ttlMillis) / 1_000);
    const parts = [
      { alg: this.#method, typ: "JWT" },
      {
        username: user,
        revision: authRevision,
        exp,
        quorate_cluster: cluster,
        quorate_password: passwordMark,
      },
    ].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"));
    const signature = this.#sign(Buffer.from(parts.join(".")));
    return signature && [...parts, signature.toString("base64url")].join(".");
  }

  /** Whose token this is; undefined if it is not valid. */
  identify(token: string, nowMillis: number, cluster?: string): SignedIdentity | undefined {
    const claims = this.#claims.get(token, (unknown) => this.#claimsOf(unknown));
    if (claims === undefined) return undefined;
    if (claims.cluster !== undefined && claims.cluster !== cluster) return undefined;
    const isCurrent = claims.fromMillis <= nowMillis && nowMillis < claims.untilMillis;
    return isCurrent ? claims.identity : undefined;
  }

  /** What a token says; undefined if it is malformed or its signature is wrong. */
  #claimsOf(token: string): Claims | undefined {
    const [head = "", claims = "", text = "", more] = token.split(".", 4);
    const signature = Buffer.from(text, "base64url");
    // Node's decoder skips other characters, which would give one token many spellings.
    if (more !== undefined || signature.toString("base64url") !== text) return undefined;
    if (!this.#isSigned(Buffer.from(`${head}.${claims}`), signature)) return undefined;
    // No extension is understood, so none may be critical (RFC 7515, section 4.1.11).
    const { alg, crit } = fieldsOf(head);
    if (alg !== this.#method || crit !== undefined) return undefined;
    const fields = fieldsOf(claims);
    const { username: user, revision: authRevision, exp, nbf = -Infinity } = fields;
    if (typeof user !== "string" || typeof authRevision !== "number") return undefined;
    if (typeof exp !== "number" || typeof nbf !== "number") return undefined;
    const passwordMark = fields["quorate_password"];
    return {
      identity: { user, authRevision, ...(typeof passwordMark === "string" && { passwordMark }) },
      fromMillis: nbf * 1_000,
      untilMillis: exp * 1_000,
      cluster: fields["quorate_cluster"],
    };
  }

  #sign(data: Buffer): Buffer | undefined {
    if (this.#secret !== undefined)
      return createHmac(this.#digest ?? "", this.#secret)
        .update(data)
        .digest();
    const key = this.#privateKey;
    return key && sign(this.#digest, data, { key, ...this.#form });
  }

  #isSigned(data: Buffer, signature: Buffer): boolean {
    if (this.#secret !== undefined) {
      const right = this.#sign(data);
      return right?.length === signature.length && timingSafeEqual(right, signature);
    }
    const key = this.#publicKey;
    return key !== undefined && verify(this.#digest, data, { key, ...this.#form }, signature);
  }

  get #digest(): string | undefined {
    return this.#method === "EdDSA" ? undefined : `sha${this.#method.slice(2)}`;
  }

  get #form(): object {
    if (this.#method.startsWith("ES")) return { dsaEncoding: "ieee-p1363" };
    if (!this.#method.startsWith("PS")) return {};
    const saltLength = constants.RSA_PSS_SALTLEN_DIGEST;
    return { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength };
  }
}

const keyTypes = [
  ["RS", "rsa"],
  ["PS", "rsa"],
  ["ES256", "ec prime256v1"],
  ["ES384", "ec secp384r1"],
  ["ES512", "ec secp521r1"],
  ["Ed", "ed25519"],
] as const;

function typeOf({ asymmetricKeyType, asymmetricKeyDetails }: KeyObject): string {
  return [asymmetricKeyType, asymmetricKeyDetails?.namedCurve].join(" ").trim();
}

/** The fields of a part of a token; none if it is not a JSON object. */
function fieldsOf(part: string): Fields {
  return parseFields(Buffer.from(part, "base64url"));
}
