import assert from "node:assert/strict";
import { test } from "node:test";
import { AllowedTargets } from "@quorate/registry/probes";
import { parseServiceFiles } from "../src/service-files.ts";

const parse = (content: object) =>
  parseServiceFiles(new Map([["a.json", JSON.stringify(content)]]), {
    allowedTargets: new AllowedTargets(["127.0.0.1"]),
  });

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
