import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { test } from "node:test";
import { promisify } from "node:util";
import { DnsServer } from "@quorate/dns";
import { Catalog, CatalogWriter } from "@quorate/registry";
import { shareStore } from "../../../client/test/interop/shared-store.ts";
import { host, instance, many } from "../fixture.ts";

const { client, options } = await shareStore();

test("dig finds what is registered in the store", options, async (context) => {
  using catalog = new Catalog(client);
  await catalog.start();
  const server = new DnsServer(catalog, { node: host.name });
  context.after(() => server.close());
  const { address, port } = await server.listen("127.0.0.1", 0);
  async function dig(words: string): Promise<string> {
    const flags = ["-r", `@${address}`, "-p", `${port}`, "+tries=1", "+time=30"];
    const { stdout } = await promisify(execFile)("dig", [...flags, ...words.split(" ")]);
    assert.doesNotMatch(stdout, /malformed|extra bytes|bad packet/i);
    return stdout.replaceAll(/[ \t]+/g, " ").trim();
  }
  assert.match(await dig("web.service.consul"), /NXDOMAIN[^]*\nconsul\. 0 IN SOA /);
  assert.match(await dig("-x 10.0.0.7"), /status: REFUSED/);

  const writer = new CatalogWriter(catalog);
  await writer.registerNode(host.name, { ...host.definition, isExternal: true });
  for (const { definition } of [instance("web", "::1", { tags: ["v1"] }), ...many(40)])
    await writer.register(host.name, definition);

  const target = `${"0".repeat(31)}1.addr.dc1.consul.`;
  assert.equal(
    await dig("+noall +answer +additional _wEb._v1.Service.consul SRV"),
    `_wEb._v1.Service.consul. 0 IN SRV 1 10 80 ${target}\n${target} 0 IN AAAA ::1`,
  );
  assert.equal(await dig("+short -x 10.0.0.7"), "Host-1.node.dc1.consul.");
  assert.equal(await dig("+short -x ::1"), "web.service.dc1.consul.");
  assert.match(await dig("+short host-1.node.consul TXT"), /"rack=r1"/);
  assert.equal(
    await dig(`+short +tcp +keepopen ${target} AAAA consul NS`),
    "::1\nHost-1.node.dc1.consul.",
  );
  assert.match(await dig("+noedns many.service.consul SRV"), /Truncated[^]*ANSWER: 40,/);
  assert.match(await dig("+edns=1 +noednsnegotiation consul SOA"), /status: BADVERS/);

  await writer.deregister(host.name, "web-::1");
  assert.match(await dig("web.service.consul AAAA"), /status: NXDOMAIN/);
});

test("a port that is taken for UDP is refused, and can be had once it is free", async () => {
  using catalog = new Catalog(client);
  const server = new DnsServer(catalog, { node: host.name });
  const { address, port } = await server.listen("127.0.0.1", 0);
  await server.close();
  const other = createSocket("udp4");
  await once(other.bind(port, address), "listening");
  await assert.rejects(server.listen(address, port), { code: "EADDRINUSE" });
  await once(other.close(), "close");
  assert.deepEqual(await server.listen(address, port), { address, port });
  await Promise.all([server.close(), server.close()]);
});
