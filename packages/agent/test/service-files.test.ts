import assert from "node:assert/strict";
import { test } from "node:test";
import { AllowedTargets } from "@quorate/registry";
import { parseServiceFiles } from "../src/service-files.ts";

const parseFile = (name: string, text: string) =>
  parseServiceFiles(new Map([[name, text]]), { allowedTargets: new AllowedTargets(["127.0.0.1"]) });
const parse = (content: object) => parseFile("a.json", JSON.stringify(content));

test("a misspelt key is refused with the nearest right one", () => {
  const ttl = { ttl: "5s" };
  const cases = [
    [{ service: { name: "a", chekc: ttl } }, "service.chekc", "check"],
    [{ services: [{ name: "a", health_check: ttl }] }, "services[0].health_check", "check"],
    [
      { service: { name: "a", checks: [{ intervall: "1s" }] } },
      "service.checks[0].intervall",
      "interval",
    ],
    [{ service: { name: "a", weights: { pasing: 2 } } }, "service.weights.pasing", "passing"],
    [{ check: { name: "a", ...ttl, servce_id: "a" } }, "check.servce_id", "service_id"],
    [{ servcie: { name: "a" } }, "servcie", "service"],
    [{ service: { name: "a" }, healthcheck: ttl }, "healthcheck", "check"],
  ] as const;
  for (const [content, path, meant] of cases)
    assert.throws(() => parse(content), {
      message: `a.json: the key "${path}" is not known: did you mean "${meant}"?`,
    });
});

test("a file of a Consul agent is read as it is", () => {
  const { services, ignored } = parse({
    server: false,
    enable_local_script_checks: true,
    Service: {
      Name: "web",
      token: "secret",
      EnableTagOverride: true,
      meta: { any_key: "x" },
      tagged_addresses: { lan_ipv6: { address: "::1", port: 80 } },
      check: { http: "http://127.0.0.1/", header: { Any: ["x"] }, interval: "1s", token: "secret" },
    },
  });
  assert.equal(services[0]?.definition.enableTagOverride, true);
  assert.deepEqual(ignored, ["a.json: server", "a.json: enable_local_script_checks"]);
});

test("the allowed networks hold for every kind of check", () => {
  for (const kind of ["tcp", "udp", "grpc", "h2ping"])
    assert.throws(
      () => parse({ check: { name: "a", [kind]: "127.0.0.2:1", interval: "1s" } }),
      /may not call 127\.0\.0\.2/,
      kind,
    );
});

const web = {
  name: "web",
  port: 80,
  tags: ["a"],
  meta: { team: "shop", version: "2" },
  weights: { passing: 5, warning: 1 },
  enable_tag_override: true,
  locality: { zone: "z" },
  tagged_addresses: { lan: { address: "10.0.0.1", port: 81 }, wan: { address: "::1", port: 82 } },
  checks: [
    {
      http: "http://127.0.0.1/",
      header: { A: ["b"] },
      interval: "1s",
      failures_before_critical: 2,
    },
    { ttl: "1m", status: "passing" },
  ],
};

test("a list of one stands for its item, and an empty one for nothing, as in Consul", () => {
  const [http, ttl] = web.checks;
  const service = {
    ...web,
    name: ["web"],
    port: [80],
    meta: [{ team: ["shop"], version: "2" }],
    weights: [{ passing: 5 }],
    locality: [web.locality],
    connect: [{ native: false }],
    ports: [],
    socket_path: [],
    tagged_addresses: [{ ...web.tagged_addresses, lan: [web.tagged_addresses.lan] }],
    // Consul numbers this one after the others.
    check: [ttl],
    checks: [{ ...http, header: [{ A: ["b"] }] }],
  };
  assert.deepEqual(parse({ service: [service] }), parse({ service: web }));
  assert.throws(() => parse({ service: { ...web, port: [80, 81] } }), /port: .*expected number/);
  assert.throws(() => parse({ service: { ...web, weights: [{ pasing: 1 }] } }), /"passing"\?/);
});

test("a file in HCL declares what the same in JSON does", () => {
  const start = `
    # A comment
    datacenter = "dc1"
    service {
      name = "web"
      port = 80
      tags = ["a",]
      meta = { team = "shop", version = "2" }
      weights { passing = 5 }
      enable_tag_override = true
      locality { zone = "z" }`;
  const http = `{
      http = "http://127.0.0.1/"
      header { A = ["b"] }
      interval = "1s"
      failures_before_critical = 2
    }`;
  const ttl = '{ ttl = "1m", status = "passing" }';
  const lan = '{ address = "10.0.0.1", port = 81 }';
  const wan = '{ address = "::1", port = 82 }';
  for (const rest of [
    `checks = [${http}, ${ttl}] tagged_addresses { lan ${lan} wan = ${wan} }`,
    `checks ${http} checks ${ttl} tagged_addresses "lan" ${lan} tagged_addresses "wan" ${wan}`,
  ]) {
    const { services, ignored } = parseFile("a.hcl", `${start} ${rest} }`);
    assert.deepEqual(services, parse({ service: web }).services, rest);
    assert.deepEqual(ignored, ["a.hcl: datacenter"]);
  }
});

test("of several targets in one check, the one counts that Consul would probe", () => {
  const check = { name: "a", tcp: "127.0.0.1:1", http: "http://127.0.0.1/", interval: "1s" };
  const { checks, ignored } = parse({ check });
  assert.deepEqual([checks[0]?.definition.probe.kind, ignored], ["http", ["a.json: check.tcp"]]);
});

test("a file may be larger than a request", () => {
  const tags = Array.from({ length: 100 }, String);
  const services = Array.from({ length: 120 }, (_, at) => ({ name: `web-${at}`, tags }));
  assert.equal(parse({ services }).services.length, 120);
});
