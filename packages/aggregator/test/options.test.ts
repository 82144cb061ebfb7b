import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { commandLine } from "../src/options.ts";

const parse = (line: string): ReturnType<typeof commandLine.parse> =>
  commandLine.parse(line.split(" "), {});

test("the aggregator's settings become its options", () => {
  const parsed = parse(
    "--id a --remote-write-url http://a --remote-write-url http://b --series-ttl 7d --lateness 1m30s " +
      "--leader-ttl 1.5s --listen-url https://[::1] --tls-cert-file c --tls-key-file k",
  );
  assert.ok(parsed.kind === "run");
  const expected = {
    receivers: [{ url: "http://a" }, { url: "http://b" }],
    seriesTtlMillis: 7 * 86_400_000,
    latenessMillis: 90_000,
    ttlSeconds: 2,
    dataDirectory: "a.aggregator",
    listenHost: "::1",
    listenPort: 443,
    listenTls: { certFile: "c", keyFile: "k" },
  };
  assert.deepEqual(parsed.options, { ...parsed.options, ...expected });
});

test("contradictory settings are rejected", () => {
  const cases = {
    "--id a": /--remote-write-url is missing/,
    "--remote-write-url none,http://a": /has "none" and receivers/,
    "--remote-write-url none --remote-write-user u": /hold only for --remote-write-url/,
    "--remote-write-url http://a --remote-write-user u": /a user together with a password/,
    "--remote-write-url http://a --remote-write-header s3cret":
      /: a header has no name, expected "Name: value"$/,
    "--remote-write-url http://a --remote-write-header Content-Type:x": /belongs to the protocol/,
    "--remote-write-url none --remote-write-proxy-from-environment": /hold only for/,
    "--remote-write-url http://a --remote-write-sigv4-profile p": /expected a sigv4-region/,
    "--remote-write-url http://u:p@a --remote-write-sigv4-region r": /several credentials/,
    "--remote-write http://a": /expected only in the configuration file/,
    "--remote-write-url none --listen-url https://a": /expected https with --tls-cert-file/,
    "--remote-write-url none --tls-cert-file c --tls-key-file k": /expected https with/,
  };
  for (const [line, problem] of Object.entries(cases)) {
    const parsed = parse(line);
    assert.match(parsed.kind === "invalid" ? parsed.problems.join() : "", problem, line);
  }
});

const directory = mkdtempSync(join(tmpdir(), "quorate-options-"));
after(() => rmSync(directory, { recursive: true }));

function parseFile(text: string, flags: string = "--id a"): ReturnType<typeof parse> {
  writeFileSync(join(directory, "a.yaml"), text);
  return parse(`--config-file ${join(directory, "a.yaml")} ${flags}`);
}

test("receivers come from the flags and from the configuration file", () => {
  const parsed = parseFile(
    `remote-write:
  - url: https://m/push
    headers: { X-Scope-OrgID: 007 }
    user: u
    password-file: p
    cacert: ca
    timeout: 5s
    storage-policies: [60s:40d, 10s:2d]
    tenants: [shop, <none>]
  - url: https://m/push
    name: raw
    bearer-token-file: t
    storage-policies: 1m:40d
    originals: true
`,
    "--remote-write-url http://a --remote-write-header A:b:c --remote-write-tenant-label team",
  );
  assert.ok(parsed.kind === "run", JSON.stringify(parsed));
  assert.deepEqual(parsed.options.receivers, [
    { url: "http://a", headers: { A: "b:c" }, tenantLabel: "team" },
    {
      ...{ url: "https://m/push", headers: { "X-Scope-OrgID": "007" }, timeoutMillis: 5_000 },
      ...{ basicAuthFile: { user: "u", passwordFile: "p" }, tls: { caFile: "ca" } },
      ...{ storagePolicies: ["1m:40d", "10s:2d"], tenants: ["shop", ""] },
    },
    {
      url: "https://m/push",
      name: "raw",
      bearerTokenFile: "t",
      storagePolicies: ["1m:40d"],
      originals: true,
    },
  ]);
  assert.deepEqual(parsed.options.storagePolicies, ["1m:40d", "10s:2d"]);
});

test("a receiver has Prometheus' settings for a proxy and for OAuth 2", () => {
  const parsed = parseFile(`remote-write:
  - url: https://m/push
    proxy-url: http://proxy:3128
    no-proxy: [own]
    oauth2-token-url: https://issuer
    oauth2-client-id: a
    oauth2-client-secret: b
    oauth2-scopes: [https://m/.default]
    oauth2-endpoint-params: { audience: "https://m" }
`);
  assert.ok(parsed.kind === "run", JSON.stringify(parsed));
  const oauth2 = {
    ...{
      tokenUrl: "https://issuer",
      clientId: "a",
      clientSecret: "b",
      clientSecretFile: undefined,
    },
    ...{ scopes: ["https://m/.default"], endpointParams: { audience: "https://m" } },
  };
  assert.deepEqual(parsed.options.receivers, [
    { url: "https://m/push", proxyUrl: "http://proxy:3128", noProxy: ["own"], oauth2 },
  ]);
});

test("mistakes in the list of receivers are rejected", () => {
  const cases = {
    "[http://a]": /a.yaml:1: remote-write has a value of the wrong type, expected a list of maps/,
    "\n- url: http://a\n- user: a": /a.yaml:3: entry 2 of remote-write has no "url"/,
    "[{ url: http://a, tenants: [] }]": /a.yaml:1: tenants is empty/,
    "[{ url: http://a, storage-policies: [] }]": /a.yaml:1: storage-policies is empty/,
    "[{ url: http://a, headers: {A:b} }]": /expected a map such as .* a space after each colon/,
    "[{ url: http://a, tenant: b }]": /a.yaml:1: unknown setting "tenant"; did you mean tenants/,
    "[{ url: http://a, storage-policies: 1m }]": /storage-policies is "1m": .*such as 1m:40d/,
    "[{ url: http://a }, { url: http://a }]": /expected each to have its own name/,
  };
  for (const [value, problem] of Object.entries(cases)) {
    const parsed = parseFile(`remote-write: ${value}`);
    assert.match(parsed.kind === "invalid" ? parsed.problems.join() : "", problem, value);
  }
});

test("samples pass through by default", () => {
  const parsed = parse("--remote-write-url http://a");
  assert.ok(parsed.kind === "run" && parsed.options.passesOriginals);
});

test("--rules-file brings its own store, and passes samples through unless told not to", () => {
  const alone = "--rules-file r.yaml --remote-write-url http://a --data-dir /data";
  const parsed = parse(alone);
  assert.ok(parsed.kind === "run");
  assert.deepEqual(parsed.options.endpoints, ["unix:/data/store.sock"]);
  assert.equal(parsed.options.passesOriginals, true);
  const dropping = parse(`${alone} --originals drop`);
  assert.ok(dropping.kind === "run" && !dropping.options.passesOriginals);
});

test("--rules-file refuses what needs a shared store, and a socket's path that is too long", () => {
  const alone = "--rules-file r.yaml --remote-write-url http://a";
  const endpoints = { QUORATE_AGGREGATOR_ENDPOINTS: "127.0.0.1:2379" };
  const cases = [
    [parse(`${alone} --endpoints 127.0.0.1:2379`), /^--endpoints .*rules apply/],
    [commandLine.parse(alone.split(" "), endpoints), /^--endpoints .*rules apply/],
    [parse(`${alone} --workers 3`), /^--workers .*rules apply/],
    [parse(`${alone} --role router`), /^--role router .*rules apply/],
    [parse(`${alone} --data-dir /${"d".repeat(100)}`), /^--data-dir is too long/],
  ] as const;
  for (const [parsed, expected] of cases) {
    assert.ok(parsed.kind === "invalid");
    assert.match(parsed.problems.join("\n"), expected);
  }
});
