/** Users who must sign in: whom a member lets do what, on virtual time. */
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { test } from "node:test";
import {
  PermissionType,
  services,
  watchCancelReasons,
  wireErrors,
  type Method,
  type MethodKind,
} from "@quorate/api";
import { SeededRandom } from "../../../test/support/sim/index.ts";
import { encodeAuthChange, type AuthChange } from "@quorate/state-machine";
import { openMachine } from "../../state-machine/test/support/machine.ts";
import { propose } from "../src/services/calls.ts";
import { jwtMethods, JwtTokens } from "../src/services/auth/jwt.ts";
import { hashOfToken, SimpleTokens } from "../src/services/auth/tokens.ts";
import { ServiceSetting } from "./support/service-setting.ts";
import { Passwords } from "../src/services/auth/passwords.ts";

const { kv, watch } = services;
const noPassword = { options: { noPassword: true }, password: "", hashedPassword: "" };

async function change(setting: ServiceSetting, ...changes: readonly AuthChange[]): Promise<void> {
  for (const message of changes) {
    let isDone = false;
    propose(setting.context, {
      identity: setting.context.access.isEnabled
        ? { user: "root", authRevision: setting.member.state.auth.revision }
        : undefined,
      decoded: { kind: "auth", message },
      bytes: encodeAuthChange(message),
      onError: (error) => assert.fail(String(error)),
      onResponse: () => (isDone = true),
    });
    while (!isDone) await setting.cluster.advance(1);
  }
}

/** The user root and a reader of the keys from a to c, with their names as tokens. */
async function startWithUsers(): Promise<ServiceSetting> {
  const setting = await ServiceSetting.start();
  const perm = {
    permType: PermissionType.READ,
    key: Buffer.from("a"),
    rangeEnd: Buffer.from("c"),
  };
  await change(
    setting,
    { method: "userAdd", request: { name: "root", ...noPassword } },
    { method: "userGrantRole", request: { user: "root", role: "root" } },
    { method: "userAdd", request: { name: "ann", ...noPassword } },
    { method: "roleAdd", request: { name: "reader" } },
    { method: "roleGrantPermission", request: { name: "reader", perm } },
    { method: "userGrantRole", request: { user: "ann", role: "reader" } },
    { method: "authEnable", request: {} },
    { method: "authenticate", request: { name: "ann", password: hashOfToken("ann") } },
  );
  return setting;
}

test("nobody who has not signed in gets further than to a few methods", async () => {
  const setting = await startWithUsers();
  const isOpen = (path: string): boolean =>
    /\/(Authenticate|AuthStatus)$|History|Health|ServerReflection/.test(path);
  for (const { kind, path } of setting.methods) {
    if (isOpen(path)) continue;
    const name = path.split("/").at(-1) ?? "";
    const stream = kind === "bidi-stream" ? setting.open({ path }) : setting.call({ path }, empty);
    if (path === watch.watch.path) stream.receive(watchOf("a"));
    while (stream.status === undefined && stream.messages.length === 0)
      await setting.cluster.advance(10);
    if (path === watch.watch.path) {
      const { canceled, cancelReason } = decoded(watch.watch, stream.messages[0]);
      assert.deepEqual([canceled, cancelReason], [true, watchCancelReasons["user-empty"]]);
    } else {
      const { message } = stream.status === "ok" ? assert.fail(path) : (stream.status ?? {});
      // These check their arguments first.
      if (!/^(Proclaim|Resign)$/.test(name))
        assert.equal(message, wireErrors["user-empty"].message, path);
    }
  }
});

test("with require-users, only root's certificate is served until authentication is enabled", async () => {
  const { cluster, member } = await ServiceSetting.start();
  const access = {
    jwt: undefined,
    tokenTtlMillis: 1_000,
    bcryptCost: 4,
    hasCertificateUsers: true,
  };
  const setting = new ServiceSetting(cluster, member, {
    access: { ...access, requiresUsers: true },
  });
  const statusOf = async (
    method: { kind: string; path: string },
    name?: string,
    request: Uint8Array = empty,
  ) => {
    const stream =
      method.kind === "bidi-stream"
        ? setting.open(method, {}, name)
        : setting.call(method, request, {}, name);
    await cluster.advance(100);
    return stream.status === "ok" ? "ok" : stream.status?.message;
  };
  for (const method of setting.methods) {
    // Proclaim and Resign check their arguments first.
    if (/Health|ServerReflection|\/(Proclaim|Resign)$/.test(method.path)) continue;
    for (const name of [undefined, "ann"])
      assert.match((await statusOf(method, name)) ?? "", /init FILE --users/, method.path);
  }
  assert.equal(await statusOf(services.health.check), "ok");
  assert.equal(await statusOf(kv.put, "root", kv.put.encodeRequest({ key: Buffer.of(1) })), "ok");
  assert.equal(await statusOf(services.auth.userList, "root"), "ok");
  await change(
    setting,
    { method: "userAdd", request: { name: "root", ...noPassword } },
    { method: "userGrantRole", request: { user: "root", role: "root" } },
    { method: "authEnable", request: {} },
  );
  assert.equal(await statusOf(services.maintenance.status, "ann"), "ok");
});

test("a new token is good at a follower that has not heard of it yet", async () => {
  const setting = await startWithUsers();
  const { cluster } = setting;
  const follower = new ServiceSetting(cluster, cluster.roles().follower);
  await cluster.advance(100);
  await change(setting, {
    method: "authenticate",
    request: { name: "ann", password: hashOfToken("new") },
  });
  const range = kv.range.encodeRequest({ key: Buffer.from("a") });
  const read = follower.call(kv.range, range, { token: "new" });
  const forged = follower.call(kv.range, range, { token: "forged" });
  const stream = follower.open(watch.watch, { token: "new" });
  stream.receive(watchOf("a"));
  await cluster.advance(100);
  assert.equal(read.status, "ok");
  assert.deepEqual(forged.status, wireErrors["invalid-auth-token"]);
  const { created, canceled } = decoded(watch.watch, stream.messages[0]);
  assert.deepEqual({ created, canceled }, { created: true, canceled: false });
});

test("a follower that has not heard that users are enabled catches up first", async () => {
  const setting = await ServiceSetting.start();
  const { cluster } = setting;
  const follower = new ServiceSetting(cluster, cluster.roles().follower);
  await change(
    setting,
    { method: "userAdd", request: { name: "root", ...noPassword } },
    { method: "userGrantRole", request: { user: "root", role: "root" } },
  );
  cluster.network.cut(setting.member.memberId, follower.member.memberId);
  await change(
    setting,
    { method: "authEnable", request: {} },
    { method: "authenticate", request: { name: "root", password: hashOfToken("new") } },
  );
  const put = follower.call(kv.put, kv.put.encodeRequest({ key: Buffer.from("a") }), {
    token: "new",
  });
  const hash = follower.call(services.maintenance.hashKv, empty);
  const signIn = follower.call(services.auth.authenticate, empty);
  cluster.network.healAll();
  while ([put, hash, signIn].some(({ status }) => status === undefined)) await cluster.advance(100);
  assert.deepEqual(
    [put.status, hash.status, signIn.status],
    ["ok", wireErrors["user-empty"], wireErrors["authentication-failed"]],
  );
});

test("a change of one user fails no write of another and keeps their order; a new password fails the user's own", async () => {
  const { cluster, member, context } = await startWithUsers();
  const jwt = new JwtTokens({
    method: "HS256",
    privateKey: Buffer.from("secret"),
    publicKey: undefined,
    ttlMillis: 60_000,
  });
  const options = { jwt, tokenTtlMillis: 0, bcryptCost: 4, hasCertificateUsers: true };
  const setting = new ServiceSetting(cluster, member, { access: options });
  const follower = new ServiceSetting(cluster, cluster.roles().follower, { access: options });
  await change(
    setting,
    { method: "userAdd", request: { name: "bob", ...noPassword } },
    { method: "userGrantRole", request: { user: "bob", role: "root" } },
  );
  const token =
    jwt.issue(
      { user: "bob", authRevision: member.state.auth.revision },
      context.clock.wallMillis(),
    ) ?? "";
  const put = (value: string) =>
    follower.call(
      kv.put,
      kv.put.encodeRequest({ key: Buffer.from("a"), value: Buffer.from(value) }),
      { token },
    );
  /** Writes at a follower every millisecond, before and after it learns of a change. */
  const putDuring = async (message: AuthChange) => {
    await cluster.advance(200);
    await change(setting, message);
    const calls = [];
    for (let count = 0; count < 20; count += 1) {
      calls.push(put(String(count)));
      await cluster.advance(1);
    }
    await cluster.advance(200);
    return calls;
  };
  const calls = await putDuring({ method: "userDelete", request: { name: "ann" } });
  assert.deepEqual(new Set(calls.map(({ status }) => status)), new Set(["ok"]));
  const revisions = calls.map(({ messages }) => decoded(kv.put, messages[0]).header?.revision ?? 0);
  assert.deepEqual(
    revisions,
    revisions.toSorted((one, other) => one - other),
  );
  const request = { name: "bob", password: "", hashedPassword: "new" };
  for (const { status } of await putDuring({ method: "userChangePassword", request }))
    assert.deepEqual(status, wireErrors["auth-revision-old"]);
});

test("a member's signed token outlasts restarts and other users' changes, and ends with its password", async () => {
  const setting = await startWithUsers();
  const { cluster, member } = setting;
  const key = { method: "HS256", privateKey: keyOf("HS256"), publicKey: undefined };
  const jwt = new JwtTokens({ ...key, ttlMillis: 60_000 });
  const access = { jwt, tokenTtlMillis: 1_000, bcryptCost: 4, hasCertificateUsers: false };
  const restart = () => new ServiceSetting(cluster, member, { access });
  const signIn = (): string => {
    const { users, revision } = member.state.auth;
    const identity = { user: "bob", authRevision: revision };
    return restart().context.access.createToken(identity, users.get("bob") ?? assert.fail()).token;
  };
  const statusAfterRestart = async (token: string) => {
    const call = restart().call(kv.put, kv.put.encodeRequest({ key: Buffer.from("a") }), { token });
    await cluster.advance(200);
    return call.status;
  };
  const bob = { name: "bob", password: "" };
  const create = (hashedPassword: string): readonly AuthChange[] => [
    { method: "userAdd", request: { ...bob, hashedPassword, options: undefined } },
    { method: "userGrantRole", request: { user: "bob", role: "root" } },
  ];
  await change(setting, ...create("first"));
  const first = signIn();
  await change(
    setting,
    { method: "userAdd", request: { name: "eve", ...noPassword } },
    { method: "userDelete", request: { name: "ann" } },
  );
  assert.equal(await statusAfterRestart(first), "ok");

  const request = { ...bob, hashedPassword: "second" };
  await change(setting, { method: "userChangePassword", request });
  assert.deepEqual(await statusAfterRestart(first), wireErrors["invalid-auth-token"]);
  const second = signIn();
  assert.equal(await statusAfterRestart(second), "ok");

  await change(setting, { method: "userDelete", request: bob });
  assert.deepEqual(await statusAfterRestart(second), wireErrors["invalid-auth-token"]);
  await change(setting, ...create("third"));
  assert.deepEqual(await statusAfterRestart(second), wireErrors["invalid-auth-token"]);
});

test("another program's signed token from before a restart and a change of users is invalid", async () => {
  const { cluster, member } = await startWithUsers();
  const key = { method: "HS256", privateKey: keyOf("HS256"), publicKey: undefined };
  const jwt = new JwtTokens({ ...key, ttlMillis: 60_000 });
  const access = { jwt, tokenTtlMillis: 1_000, bcryptCost: 4, hasCertificateUsers: false };
  const restarted = new ServiceSetting(cluster, member, { access });
  const identity = { user: "root", authRevision: member.state.auth.revision - 1 };
  const token = jwt.issue(identity, restarted.context.clock.wallMillis()) ?? "";
  const call = restarted.call(kv.put, kv.put.encodeRequest({ key: Buffer.from("a") }), { token });
  await cluster.advance(200);
  assert.deepEqual(call.status, wireErrors["invalid-auth-token"]);
});

test("a name that is too long for a row is refused, also if it is in the log", async () => {
  const setting = await ServiceSetting.start();
  const request = { name: "r".repeat(1_979) };
  const call = setting.call(services.auth.roleAdd, services.auth.roleAdd.encodeRequest(request));
  const message = { method: "roleAdd", request } as const;
  let refusal: unknown;
  propose(setting.context, {
    decoded: { kind: "auth", message },
    bytes: encodeAuthChange(message),
    onError: (error) => (refusal = error),
    onResponse: () => assert.fail("applied"),
  });
  await setting.cluster.advance(1_000);
  assert.match(JSON.stringify(call.status), /1979 bytes, expected at most 1978/);
  assert.ok(refusal);
});

test("a password that etcd 3.4 cut at 72 bytes works in its full length", async () => {
  const passwords = new Passwords(new SeededRandom(1n), 4);
  assert.ok(await passwords.isRight("p".repeat(80), await passwords.hash("p".repeat(72))));
});

test("a watch ends when its user may no longer read what it watches", async () => {
  const setting = await startWithUsers();
  const stream = setting.open(watch.watch, { token: "ann" });
  stream.receive(watchOf("a"));
  await change(setting, { method: "roleAdd", request: { name: "other" } });
  await setting.cluster.advance(100);
  assert.equal(stream.messages.length, 1, "it goes on after other changes");
  await change(setting, { method: "userRevokeRole", request: { name: "ann", role: "reader" } });
  await setting.cluster.advance(100);
  const { canceled, cancelReason } = decoded(watch.watch, stream.messages[1]);
  assert.deepEqual([canceled, cancelReason], [true, watchCancelReasons["permission-denied"]]);
  const read = setting.call(kv.range, kv.range.encodeRequest({ key: Buffer.from("a") }), {
    authorization: "Bearer ann",
  });
  await setting.cluster.advance(100);
  assert.deepEqual(read.status, wireErrors["permission-denied"]);
});

test("users, roles and whether they count are the same on all members, and after a restart", async () => {
  const setting = await startWithUsers();
  const { cluster } = setting;
  await cluster.advance(1_000);
  const states = cluster.nodes.map(({ member }) => member?.state ?? assert.fail());
  assert.equal(new Set(states.map((state) => state.stateHash())).size, 1);
  const opened = await Promise.all(states.map((state) => openMachine(state.store.backend)));
  for (const { auth } of [...states, ...opened]) {
    assert.equal(auth.isEnabled, true);
    assert.equal(auth.revision, 7);
    assert.equal(auth.isPermitted("ann", "read", "a", "c"), true);
    assert.equal(auth.isPermitted("ann", "read", "a", "d"), false);
    assert.equal(auth.isPermitted("ann", "write", "a", ""), false);
    assert.equal(auth.isPermitted("root", "write", "a", "\0"), true);
  }
});

test("a signed token ends with its cluster, unless it names none", () => {
  const identity = { user: "ann", authRevision: 7 };
  const key = { method: "HS256", privateKey: keyOf("HS256"), publicKey: undefined };
  const tokens = new JwtTokens({ ...key, ttlMillis: 60_000 });
  const token = tokens.issue(identity, 0, "former") ?? "";
  assert.deepEqual(tokens.identify(token, 0, "former"), identity);
  assert.equal(tokens.identify(token, 0, "recovered"), undefined);
  assert.deepEqual(tokens.identify(tokens.issue(identity, 0) ?? "", 0, "recovered"), identity);
});

test("signed tokens are good as they are, with one method of signing, until they expire", () => {
  const identity = { user: "ann", authRevision: 7 };
  const keys = new Map(jwtMethods.map((method) => [method, keyOf(method)] as const));
  for (const [method, privateKey] of keys) {
    const tokens = new JwtTokens({ method, privateKey, publicKey: undefined, ttlMillis: 60_000 });
    const token = tokens.issue(identity, 0) ?? assert.fail(method);
    assert.deepEqual(tokens.identify(token, 59_000), identity, method);
    assert.equal(tokens.identify(token, 60_000), undefined, `${method}: expired`);
    const [head = "", claims = "", signature = ""] = token.split(".");
    const root = Buffer.from('{"username":"root","revision":7,"exp":60}').toString("base64url");
    const none = Buffer.from('{"alg":"none"}').toString("base64url");
    for (const forged of [
      `${head}.${root}.${signature}`,
      `${none}.${claims}.`,
      `${none}.${claims}.${signature}`,
      `${head}.${claims}`,
      `${token}.`,
      "",
      "..",
    ])
      assert.equal(tokens.identify(forged, 0), undefined, forged);
    const others = [...keys].filter(([name]) => name !== method);
    for (const [name, key] of others.filter(
      ([other]) => other.slice(0, 2) !== method.slice(0, 2),
    )) {
      const other = new JwtTokens({
        method: name,
        privateKey: key,
        publicKey: undefined,
        ttlMillis: 1,
      });
      assert.equal(other.identify(token, 0), undefined, `${method} is not ${name}`);
    }
  }
});

const empty = new Uint8Array(0);

function watchOf(key: string): Uint8Array {
  const value = { key: Buffer.from(key) };
  return watch.watch.encodeRequest({ requestUnion: { case: "createRequest", value } });
}

function decoded<Response>(
  method: Pick<Method<MethodKind, unknown, never, Response, never>, "decodeResponse">,
  message: Uint8Array | undefined,
): Response {
  return method.decodeResponse(message ?? assert.fail("no answer"));
}

function keyOf(method: string): Buffer {
  if (method.startsWith("HS")) return Buffer.from("a secret");
  const { privateKey } = method.startsWith("ES")
    ? generateKeyPairSync("ec", { namedCurve: curves[method] ?? "" })
    : method === "EdDSA"
      ? generateKeyPairSync("ed25519")
      : rsaKeys;
  return Buffer.from(privateKey.export({ type: "pkcs8", format: "pem" }));
}

// It takes a while to find them.
const rsaKeys = generateKeyPairSync("rsa", { modulusLength: 2_048 });

const curves: Readonly<Record<string, string>> = { ES256: "P-256", ES384: "P-384", ES512: "P-521" };

test("a token lasts while it is used, and ends with its user", () => {
  let now = 0;
  const clock = { monotonicMillis: () => now, wallMillis: () => now };
  const tokens = new SimpleTokens(clock, new SeededRandom(1n), 1_000);
  const used = tokens.create();
  const left = tokens.create();
  tokens.add(hashOfToken(used), "alice");
  tokens.add(hashOfToken(left), "bob");
  assert.equal(tokens.userOf(left), "bob");
  for (now = 600; now <= 3_000; now += 600) assert.equal(tokens.userOf(used), "alice");
  assert.equal(tokens.userOf(left), undefined);
  now = 4_000;
  assert.equal(tokens.userOf(used), undefined);
  tokens.add(hashOfToken(used), "alice");
  assert.equal(tokens.userOf(used), "alice");
  tokens.remove("alice");
  assert.equal(tokens.userOf(used), undefined);
  assert.equal(tokens.userOf("forged"), undefined);
});

test("only the random password of a token's user has a hash of the least cost", async () => {
  const passwords = new Passwords(new SeededRandom(1n), 5);
  const random = "0a".repeat(32);
  const user = "token:/quorate/acl/id";
  assert.match(await passwords.hash(random, user), /^\$2.\$04\$/);
  assert.match(await passwords.hash(random, "ann"), /^\$2.\$05\$/);
  assert.match(await passwords.hash("chosen", user), /^\$2.\$05\$/);
});

test("clients that sign in together with one password do not each cost a hash", async () => {
  const passwords = new Passwords(new SeededRandom(1n), 4);
  const hash = await passwords.hash("secret");
  const checks = Array.from({ length: 200 }, () => passwords.isRight("secret", hash));
  let done = 0;
  for (const check of checks) void check.then((isRight) => (done += Number(isRight)));
  await Promise.race(checks);
  await new Promise(setImmediate);
  // A hash takes a turn of the event loop, and one more may still be running.
  assert.ok(done >= 199, `${done} are done`);
});
