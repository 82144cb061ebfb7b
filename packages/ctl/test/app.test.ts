/** `quoratectl app add`, and the library with what it writes. */
import assert from "node:assert/strict";
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { join as joinCluster, op } from "@quorate/app";
import { freePorts } from "../../../test/support/free-port.ts";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { quoratectl } from "./host.ts";

const scratch = mkdtempSync(join(tmpdir(), "quorate-app-"));
after(() => rmSync(scratch, { recursive: true }));

const usual = { deadlineMillis: 60_000, ttlSeconds: 600, logger: { warn() {} } };

async function run(...words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await quoratectl([...words, "--command-timeout=2m"]);
  assert.equal(code, 0, stderr);
  return stdout;
}

/** Each job is refused with a command, and works after it. */
async function assertGrants(output: string, asRoot: readonly string[]): Promise<void> {
  const [, profile = ""] = /QUORATE_APP_PROFILE=(.+)/.exec(output) ?? [];
  await using app = await joinCluster({ ...usual, profile });
  const stop = new AbortController();
  const register = () =>
    joinCluster({ ...usual, profile, service: "cart", port: 80 }).then((own) =>
      own.close({ deadlineMillis: 100 }),
    );
  for (const [flags, job] of [
    ["--register cart", register],
    [
      "--discover",
      () =>
        app.fetch("http://none/").catch((error) => assert.ok(error.code === "no-instance", error)),
    ],
    ["--lock invoices", () => app.withLock("invoices", () => undefined)],
    ["--lock report", () => app.withLock("report", () => undefined, { atLeastSeconds: 600 })],
    ["--lead reporter", () => app.lead("reporter", () => stop.abort(), { signal: stop.signal })],
    ["--rules", () => app.followRules()],
  ] as const) {
    const message = new RegExp(`the user "cart" may not .* run: quoratectl app add cart ${flags}$`);
    await assert.rejects(job(), { code: "permission-denied", message });
    assert.match(
      await run("app", "add", "cart", ...flags.split(" "), ...asRoot),
      /credentials stay/,
    );
    await job();
  }
  const write = app.withLock("invoices", ({ txn }) => txn().then(op.put("state/7", "")).commit());
  await assert.rejects(write, { code: "permission-denied", message: /add cart --write state\/$/ });
}

/** Names that belong to others are refused. The rights that 0.4.0 gave through them are shown. */
async function assertOwnRights(list: string, asRoot: readonly string[]): Promise<void> {
  for (const words of [
    "user add deploy:secret",
    "user grant-role deploy root",
    "role add app-shop",
    "user grant-role deploy app-shop",
  ])
    await run(...words.split(" "), ...asRoot);
  const before = readFileSync(list, "utf8");
  for (const [name, why] of [
    ["deploy", /not an application, with the roles .*root/],
    ["shop", /belongs to the user "deploy"/],
    ["app-cart", /init would give it the role "app-cart"/],
  ] as const) {
    const { code, stderr } = await quoratectl(["app", "add", name, `--cluster=${list}`]);
    assert.match(`${code} ${stderr}`, why);
    assert.ok(!existsSync(join(scratch, "cluster/clients", name)));
  }
  assert.equal(readFileSync(list, "utf8"), before);

  writeFileSync(list, `${before}  app-cart: {}\n`);
  await run("init", list);
  await run("init", list, "--users");
  assert.doesNotMatch(await run("user", "get", "app-cart", ...asRoot), /Roles:.*app-cart/);
  assert.doesNotMatch((await quoratectl(["doctor", ...asRoot])).stdout, /may do more/);
  await run("user", "grant-role", "cart", "root", ...asRoot);
  const printed = await run("app", "add", "cart", ...asRoot);
  assert.match(
    printed,
    /may read and write "invoices\/"[^]*may do everything, through the role "root"/,
  );
  assert.match((await quoratectl(["doctor", ...asRoot])).stdout, /"cart" has the role "root"/);
}

test("on a cluster from init, an application gets a certificate, and rights that init keeps", async () => {
  const [client, peer] = await freePorts(2);
  const list = join(scratch, "cluster.yaml");
  const folder = join(scratch, "cluster");
  writeFileSync(
    list,
    `# Ours.
settings: { member: { bcrypt-cost: 4, backup-dir: null, data-dir: ${scratch}/data } }
hosts: { one: { address: 127.0.0.1, roles: [member], ports: { client: ${client}, peer: ${peer} } } }`,
  );
  await run("init", list);
  const settings = readFileSync(join(folder, "hosts/one/member/settings.yaml"), "utf8");
  writeFileSync(
    join(scratch, "member.yaml"),
    settings.replaceAll("/etc/quorate", `${folder}/hosts/one`),
  );
  await using _member = await startMemberInProcess([`--config-file=${scratch}/member.yaml`]);
  await run("init", list, "--users");
  const asRoot = [`--profile=${folder}/admin/profile.yaml`];
  assert.match((await quoratectl(["app", "add", "cart", ...asRoot])).stderr, /Add --cluster FILE/);
  await assertGrants(await run("app", "add", "cart", `--cluster=${list}`), asRoot);
  assert.match(readFileSync(list, "utf8"), /^# Ours[^]*clients:\n +cart: \{\}/);
  await run("init", list, "--renew");
  await run("init", list, "--users");
  await using app = await joinCluster({ ...usual, profile: `${folder}/clients/cart/profile.yaml` });
  await app.withLock("invoices/7", () => undefined);
  await assertOwnRights(list, asRoot);
  const untrusting = joinCluster({
    endpoints: `https://127.0.0.1:${client}`,
    deadlineMillis: 2_000,
  });
  await assert.rejects(untrusting, { code: "unavailable", message: /Check QUORATE_APP_PROFILE/ });
  cpSync(`${folder}/admin/tls.key`, `${folder}/clients/cart/tls.key`);
  const mixed = joinCluster({ profile: `${folder}/clients/cart` });
  await assert.rejects(mixed, /tls.key": expected a certificate and its key/);
});

test("on another store it gets a password, and a client without one is told what to run", async () => {
  await using member = await startMemberInProcess(["--bcrypt-cost=4"]);
  const asRoot = [`--endpoints=${member.endpoint}`, "--user=root:secret"];
  await run("user", "add", "root:secret", ...asRoot);
  await run("auth", "enable", "--yes", ...asRoot);
  const anonymous = joinCluster({
    ...usual,
    endpoints: member.endpoint,
    service: "cart",
    port: 80,
  });
  await assert.rejects(anonymous, /has no credentials.*quoratectl app add NAME --register cart$/);
  await assertGrants(await run("app", "add", "cart", `--out=${scratch}/cart`, ...asRoot), asRoot);
  writeFileSync(join(scratch, "cart/password"), "wrong");
  const refused = joinCluster({ ...usual, profile: join(scratch, "cart/profile.yaml") });
  await assert.rejects(refused, /check the credentials of the user "cart"/);
});
