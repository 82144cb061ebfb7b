/**
 * Reaches a real Prometheus through tinyproxy, and through a gate made of botocore and oauthlib.
 */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { NodeClock, NodeTimers } from "@quorate/platform";
import { issue, save } from "../../../../test/support/certificates.ts";
import { ChildProgram } from "../../../../test/support/child-program.ts";
import { until, within } from "../../../../test/support/deadline.ts";
import { freePorts } from "../../../../test/support/free-port.ts";
import { Prometheus } from "../../../../test/support/prometheus.ts";
import { type Receiver, RemoteWriter } from "../../src/index.ts";
import { ReceiverConnection } from "../../src/remote-write/receiver-connection.ts";
import { dependencies, flushOf, minute } from "../remote-write/harness.ts";

const root = join(import.meta.dirname, "../../../..");
const folder = mkdtempSync(join(tmpdir(), "quorate-hosted-"));
const file = (name: string, content: string): string => {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
};
const keysOf = (name: string): string =>
  file("aws", `[default]\naws_access_key_id=${name}\naws_secret_access_key=${name}-secret\n`);
// No source of credentials outside this test may be asked, least of all a cloud's metadata.
const aws = {
  AWS_EC2_METADATA_DISABLED: "true",
  AWS_SHARED_CREDENTIALS_FILE: keysOf("good"),
  AWS_CONFIG_FILE: file("aws-config", ""),
};
for (const name of Object.keys(process.env))
  if (name.startsWith("AWS_")) Reflect.deleteProperty(process.env, name);
Object.assign(process.env, aws);

const authority = issue("authority", { isCa: true });
const caFile = save(folder, authority).certFile;
const { certFile, keyFile } = save(
  folder,
  issue("gate", { issuer: authority, hosts: ["127.0.0.1"] }),
);
const prometheus = await Prometheus.start();
const script = join(root, "test/interop/python/gate.py");
const patient = { timeoutMillis: 300_000 };
const gate = new ChildProgram(
  "/usr/bin/python3",
  [script, prometheus.url, certFile, keyFile],
  patient,
);
const [port] = await freePorts(1);
const settings = `Port ${port}\nListen 127.0.0.1\nBasicAuth user hunter22\nLogLevel Info
Filter "${file("hosts", "^127\\.0\\.0\\.1$\n^localhost$\n")}"\nFilterDefaultDeny Yes\n`;
const proxy = new ChildProgram("tinyproxy", ["-d", "-c", file("proxy.conf", settings)], patient);
const proxyUrl = `http://user:hunter22@127.0.0.1:${port}`;
after(async () => {
  await Promise.all([proxy, gate, prometheus].map((each) => each[Symbol.asyncDispose]()));
  rmSync(folder, { recursive: true });
});
await proxy.output(/Accepting connections/);
await gate.output(/ports \d+ \d+\n/);
const [, securePort, plainPort] = /ports (\d+) (\d+)/.exec(gate.stdout) ?? [];
const secure = `https://127.0.0.1:${securePort}`;
const plain = `http://127.0.0.1:${plainPort}`;
const behind = (door: string): Receiver => ({
  url: `${secure}/${door}/api/v1/write`,
  tls: { caFile },
  proxyUrl,
});
const oauth2 = {
  tokenUrl: `${plain}/token`,
  clientId: "quorate",
  clientSecretFile: file("secret", "s3:cr+et &\n"),
  scopes: ["read", "write"],
  endpointParams: { audience: "store" },
};
const region = "eu-west-1";

const ways: Record<string, Receiver> = {
  plain: { url: `${prometheus.url}/api/v1/write`, proxyUrl },
  tunnel: behind("open"),
  sigv4: { ...behind("aws"), sigv4: { region } },
  oauth2: { ...behind("oauth"), oauth2: { ...oauth2 } },
};
for (const [name, receiver] of Object.entries(ways)) {
  test(`every sample arrives through the proxy: ${name}`, async (context) => {
    const writer = new RemoteWriter(receiver, dependencies());
    context.after(() => writer.close());
    const seen = proxy.stdout.length;
    const values = new Map(Array.from({ length: 5_000 }, (_, i) => [`${name}_${i}`, i]));
    await within(minute, name, writer.send(flushOf(Date.now() - 1_000, values), context.signal));
    assert.equal((await prometheus.samples(`{__name__=~"${name}_.*"}`)).size, values.size);
    assert.equal(writer.status.retries, 0);
    const line = name === "plain" ? `POST ${receiver.url}` : `CONNECT 127.0.0.1:${securePort}`;
    await until(minute, "the proxy's log", () =>
      Promise.resolve(proxy.stdout.slice(seen).includes(line) || undefined),
    );
  });
}

/** Returns a function that reads a path of Prometheus, at a time that lies ahead of now. */
function reader(receiver: Receiver): (aheadMillis?: number) => Promise<string> {
  let ahead = 0;
  const clock = Object.assign(new NodeClock(), { wallMillis: () => Date.now() + ahead });
  const url = receiver.url.replace("api/v1/write", "-/ready");
  const connection = new ReceiverConnection({ ...receiver, url }, clock, new NodeTimers());
  after(() => connection.close());
  return async (aheadMillis = 0) => {
    ahead = aheadMillis;
    const { status, text } = await connection.get(AbortSignal.timeout(minute));
    return `${status} ${text}`;
  };
}

const nextHour = async (): Promise<number> => Number(await (await fetch(`${plain}/hour`)).text());

test("a token is kept, renewed when it expires or is refused, and never shown", async () => {
  const read = reader({ ...behind("oauth"), oauth2: { ...oauth2 } });
  const issued = await nextHour();
  for (const text of await Promise.all([read(), read(), read()])) assert.match(text, /^200/);
  assert.equal(await nextHour(), issued + 1);
  assert.match(await read(60 * minute), /^200/);
  assert.equal(await nextHour(), issued + 2);
  assert.match(await read(61 * minute), /^403 .*Bearer xxxxx\\n/);
  assert.match(await read(61 * minute), /^200/);
});

test("AWS' keys are read again when their file changes", async () => {
  keysOf("revoked");
  const read = reader({ ...behind("aws"), sigv4: { region } });
  assert.match(await read(), /^403/);
  keysOf("good");
  assert.match(await read(minute), /^200/);
});

test("a failure names its cause, and no secret", async () => {
  const [unused] = await freePorts(1);
  const wrong = { ...oauth2, clientSecretFile: file("wrong", "hunter22") };
  const cases: readonly (readonly [Partial<Receiver>, RegExp])[] = [
    [
      { proxyUrl: `http://127.0.0.1:${port}` },
      /the proxy http:\S+ responds with 407, expected the right user:password@ in its URL$/,
    ],
    ...[{}, { url: plain }, { oauth2: { ...oauth2 } }].map(
      (way) =>
        [
          { ...way, proxyUrl: `http://u:hunter22@127.0.0.1:${port}` },
          /the proxy http:\S+ responds with 40[17], expected the right user/,
        ] as const,
    ),
    [
      { oauth2: { ...oauth2, tokenUrl: `${secure}/token` } },
      /no token from .* in NODE_EXTRA_CA_CERTS$/,
    ],
    [{ proxyUrl: `http://u:hunter22@127.0.0.1:${unused}` }, /connection to the proxy .* refused/],
    [{ tls: {} }, /unable to verify/],
    [{ url: `https://localhost:${securePort}/open/` }, /certificate .*localhost/],
    [{ oauth2: wrong }, /no token from .* 401 \(invalid_client\)$/],
    [{ sigv4: { region, profile: "none" } }, /the profile "none" gives none/],
  ];
  for (const [change, expected] of cases) {
    const text = await reader({ ...behind("open"), ...change })().catch(String);
    assert.match(text, expected);
    assert.doesNotMatch(text, /hunter22/);
  }
});

test("quoratectl reads series through the proxy, with an assumed role or with a token", async () => {
  const environment = {
    ...aws,
    NODE_EXTRA_CA_CERTS: caFile,
    AWS_ENDPOINT_URL_STS: `${secure}/sts`,
  };
  const flags = {
    aws: `--sigv4-region ${region} --sigv4-role-arn arn:aws:iam::1:role/reader --sigv4-external-id shop`,
    oauth: `--oauth2-token-url ${secure}/token --oauth2-client-id quorate --oauth2-scopes read,write --oauth2-client-secret-file ${oauth2.clientSecretFile} --oauth2-endpoint-params audience:store`,
  };
  for (const [door, own] of Object.entries(flags)) {
    const words = `rules top --prometheus ${secure}/${door} --proxy-url ${proxyUrl} ${own}`;
    const { code, stdout, stderr } = await ChildProgram.run(
      join(root, "node_modules/.bin/quoratectl"),
      [...words.split(" "), "--match", '{__name__=~"plain_7", a!~"b c*~(é)+"}'],
      { environment },
    );
    assert.equal(code, 0, stderr);
    assert.match(stdout, /plain_7/);
  }
});
