import assert from "node:assert/strict";
import { createHmac, generateKeyPairSync, type KeyObject } from "node:crypto";
import { test } from "node:test";
import * as fc from "fast-check";
import { damage, fuzz, fuzzDamage } from "../../../test/support/fuzz.ts";
import { growsLinearly } from "../../../test/support/growth.ts";
import { JwtTokens } from "../src/services/auth/jwt.ts";

const identity = { user: "ann", authRevision: 7 };
const pem = (key: KeyObject): Buffer =>
  Buffer.from(key.export({ type: key.type === "public" ? "spki" : "pkcs8", format: "pem" }));
const curve = (namedCurve: string) => generateKeyPairSync("ec", { namedCurve });
const open = (method: string, privateKey?: Buffer, publicKey?: Buffer): JwtTokens =>
  new JwtTokens({ method, privateKey, publicKey, ttlMillis: 60_000 });
const hmac = open("HS256", Buffer.from("secret"));

/** A token with a right signature, whatever it says. */
function signed(claims: string, head = '{"alg":"HS256"}'): string {
  const text = [head, claims].map((part) => Buffer.from(part).toString("base64url")).join(".");
  return `${text}.${createHmac("sha256", "secret").update(text).digest("base64url")}`;
}

test("JwtTokens refuses keys that are empty, do not match or do not fit the method", () => {
  const one = curve("P-256");
  const two = curve("P-256");
  const large = curve("P-384");
  assert.throws(() => open("HS256", Buffer.alloc(0)), /priv-key is empty/);
  assert.throws(() => open("HS256", Buffer.from("\r\n")), /priv-key is empty/);
  assert.throws(() => open("ES256", pem(one.privateKey), pem(two.publicKey)), /does not belong/);
  assert.throws(() => open("ES256", pem(large.privateKey)), /secp384r1, expected ec prime256v1/);
  assert.throws(() => open("ES384", undefined, pem(one.publicKey)), /expected ec secp384r1/);
  assert.ok(open("ES256", pem(one.privateKey), pem(one.publicKey)).issue(identity, 0));
});

test("a token is valid from nbf until exp, also once it is cached", () => {
  const claims = '"username":"ann","revision":7,"exp":20';
  const token = signed(`{${claims},"nbf":10}`);
  assert.deepEqual(
    [9_999, 10_000, 19_999, 20_000, 9_999].map((millis) => hmac.identify(token, millis)),
    [undefined, identity, identity, undefined, undefined],
  );
  for (const wrong of [
    signed(`{${claims},"nbf":"1"}`),
    signed(`{${claims},"nbf":null}`),
    signed(`{${claims}}`, '{"alg":"HS256","crit":["b64"]}'),
    `${token}!`,
  ]) {
    assert.equal(hmac.identify(wrong, 15_000), undefined, wrong);
  }
});

const signers = [
  hmac,
  open("ES256", pem(curve("P-256").privateKey)),
  open("EdDSA", pem(generateKeyPairSync("ed25519").privateKey)),
  open("PS256", pem(generateKeyPairSync("rsa", { modulusLength: 2_048 }).privateKey)),
].map((tokens) => ({ tokens, token: tokens.issue(identity, 0) ?? "" }));

fuzz(
  "no damaged token is accepted",
  { inputs: fc.tuple(fc.constantFrom(...signers), fuzzDamage), runs: 1_000 },
  ([{ tokens, token }, how]) => {
    const damaged = damage(Buffer.from(token), how).toString("latin1");
    assert.deepEqual(tokens.identify(damaged, 0), damaged === token ? identity : undefined);
  },
);

const claim = fc.oneof(fc.jsonValue({ maxDepth: 1 }), fc.integer(), fc.string());
const claims = fc.dictionary(fc.constantFrom("username", "revision", "exp", "nbf"), claim);
fuzz(
  "signed claims of any shape give a user's name and a revision, or nothing",
  {
    inputs: fc.oneof(
      fc.json(),
      fc.string(),
      claims.map((all) => JSON.stringify(all)),
    ),
    runs: 1_000,
  },
  (text) => {
    const { user, authRevision } = hmac.identify(signed(text), 0) ?? identity;
    assert.deepEqual([typeof user, typeof authRevision], ["string", "number"]);
  },
);

growsLinearly("tokens are read in linear time", {
  shapes: {
    "one long part": (size) => "A".repeat(size),
    "many parts": (size) => ".".repeat(size),
    "a long signature": (size) => `e30.e30.${"A".repeat(size)}`,
    "deep claims": (size) => signed("[".repeat(size / 2) + "]".repeat(size / 2)),
    "a long name": (size) => signed(`{"username":"${"a".repeat(size)}"}`),
  },
  read: (token) => assert.equal(hmac.identify(token, 0), undefined),
  isRefusal: () => false,
});
