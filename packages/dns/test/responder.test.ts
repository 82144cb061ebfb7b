import assert from "node:assert/strict";
import { test } from "node:test";
import type { Instance } from "@quorate/registry";
import { decode, RECURSION_DESIRED, type RecordType } from "dns-packet";
import { createResponder, type DnsOptions } from "../src/responder.ts";
import { edns, FixedCatalog, host, instance, many, node, query, summary } from "./fixture.ts";

const farNode = node("far.example", "2001:DB8:0::9", { long: "x".repeat(300) });
const oddNode = node("odd node", "10.0.0.8");
const catalog = new FixedCatalog(
  [
    instance("web", "10.0.1.1", { tags: ["V1", "v1"] }),
    instance("web", "10.0.1.2", { tags: ["rel.1"], status: "warning" }),
    instance("web", "10.0.1.2", { port: 81, status: "warning" }),
    instance("web", "10.0.1.2", { port: 81 }),
    instance("web", "10.0.1.3", { tags: ["sick"], status: "critical" }),
    instance("down", "10.0.2.1", { status: "critical" }),
    instance("local", ""),
    instance("odd", "", { on: oddNode }),
    instance("six", "::1"),
    instance("mapped", "::ffff:10.0.0.1"),
    instance("named", "db.example.test."),
    instance("mixed", "db.example.test"),
    instance("mixed", "10.0.3.1"),
    instance("alias", "local.service.consul"),
    instance("dangling", "nobody.service.consul"),
    instance("loop", "loop.service.consul"),
    instance("socket", "/run/app.sock"),
    instance("user.rpc", "10.0.4.1", { tags: ["v1"] }),
    instance("v2.web", "10.0.4.2"),
    instance("Cased", "10.0.5.1"),
    instance("cased", "10.0.5.2"),
  ],
  [host, farNode, oddNode],
);

function responder(options: Partial<DnsOptions> = {}, source = catalog) {
  const respond = createResponder(source, { node: host.name, ...options });
  return (name: string, type?: RecordType) => summary(respond(query(name, type), "udp"));
}

const respond = createResponder(catalog, { node: host.name });
const noData = "NOERROR, SOA of consul";
const noName = "NXDOMAIN, SOA of consul";
const web = "NOERROR, A 10.0.1.1, A 10.0.1.2";
const webV1 = "NOERROR, SRV 1 10 80 0a000101.addr.dc1.consul, +0a000101.addr.dc1.consul A 10.0.1.1";
const webSrv =
  "NOERROR, SRV 1 10 80 0a000101.addr.dc1.consul, SRV 1 10 81 0a000102.addr.dc1.consul, " +
  "SRV 1 3 80 0a000102.addr.dc1.consul, " +
  "+0a000101.addr.dc1.consul A 10.0.1.1, +0a000102.addr.dc1.consul A 10.0.1.2";
const hostName = "Host-1.node.dc1.consul";

const cases: readonly (readonly [name: string, type: RecordType, expected: string])[] = [
  ["web.service.consul", "A", web],
  ["WEB.service.DC1.consul", "A", web],
  ["web.service.consul", "SRV", webSrv],
  ["_web._tcp.service.consul", "SRV", webSrv],
  ["_web._tcp.dc1.consul", "SRV", webSrv],
  ["_web._v1.service.consul", "SRV", webV1],
  ["v1.web.service.consul", "SRV", webV1],
  ["rel.1.web.service.consul", "A", "NOERROR, A 10.0.1.2"],
  ["user.rpc.service.consul", "A", "NOERROR, A 10.0.4.1"],
  ["v1.user.rpc.service.consul", "A", "NOERROR, A 10.0.4.1"],
  ["v2.web.service.consul", "A", "NOERROR, A 10.0.4.2"],
  ["six.service.consul", "AAAA", "NOERROR, AAAA ::1"],
  ["mapped.service.consul", "A", "NOERROR, A 10.0.0.1"],
  ["mapped.service.consul", "AAAA", noData],
  ["local.service.consul", "SRV", `NOERROR, SRV 1 10 80 ${hostName}, +${hostName} A 10.0.0.7`],
  [
    "odd.service.consul",
    "SRV",
    "NOERROR, SRV 1 10 80 0a000008.addr.dc1.consul, +0a000008.addr.dc1.consul A 10.0.0.8",
  ],
  ["named.service.consul", "A", "NOERROR, CNAME db.example.test"],
  ["named.service.consul", "SRV", "NOERROR, SRV 1 10 80 db.example.test"],
  ["mixed.service.consul", "A", "NOERROR, A 10.0.3.1"],
  ["alias.service.consul", "A", "NOERROR, A 10.0.0.7, CNAME local.service.consul"],
  ["dangling.service.consul", "A", "NXDOMAIN, CNAME nobody.service.consul, SOA of consul"],
  ["loop.service.consul", "A", "SERVFAIL"],
  ["0a000101.addr.dc1.consul", "A", "NOERROR, A 10.0.1.1"],
  [`${"0".repeat(31)}1.addr.consul`, "AAAA", "NOERROR, AAAA ::1"],
  ["host-1.node.consul", "A", "NOERROR, A 10.0.0.7"],
  ["host-1.node.consul", "TXT", "NOERROR, TXT plain, TXT rack=r1"],
  ["far.example.node.consul", "TXT", `NOERROR, TXT long=${"x".repeat(250)}|${"x".repeat(50)}`],
  ["7.0.0.10.in-addr.arpa", "PTR", `NOERROR, PTR ${hostName}`],
  ["1.1.0.10.in-addr.arpa", "PTR", "NOERROR, PTR web.service.dc1.consul"],
  [
    `9.${"0.".repeat(23)}8.b.d.0.1.0.0.2.ip6.arpa`,
    "PTR",
    "NOERROR, PTR far.example.node.dc1.consul",
  ],
  ["consul", "SOA", `NOERROR, SOA ${hostName} 0`],
  ["consul", "NS", `NOERROR, NS ${hostName}, +${hostName} A 10.0.0.7`],

  ["web.service.consul", "AAAA", noData],
  ["web.service.consul", "TXT", noData],
  ["web.service.consul", "MX", noData],
  ["mixed.service.consul", "AAAA", noData],
  ["socket.service.consul", "SRV", noData],
  ["0a000101.addr.consul", "AAAA", noData],
  ...["", "dc1.", "service.", "node.dc1.", "addr.", "_tcp.", "_tcp.service."].map(
    (name) => [`${name}consul`, "A", noData] as const,
  ),
  ...["1.web.service", "rpc.service", "example.node"].map(
    (name) => [`${name}.consul`, "A", noData] as const,
  ),
  ...["nobody", "down", "sick.web", "v9.web", "_web._udp", "_grpc_config.web"].map(
    (name) => [`${name}.service.consul`, "A", noName] as const,
  ),
  ...["nobody.node", "0a0001.addr", "web", "web.service.dc2"].map(
    (name) => [`${name}.consul`, "A", noName] as const,
  ),

  ["example.test", "A", "REFUSED"],
  [".", "NS", "REFUSED"],
  ["9.9.9.10.in-addr.arpa", "PTR", "REFUSED"],
  ["consul", "AXFR", "REFUSED"],
];

for (const [name, type, expected] of cases)
  test(`${type} ${name}`, () => assert.equal(summary(respond(query(name, type), "udp")), expected));

test("ANY gets one record set", () => {
  const packet = query("web.service.consul");
  packet.writeUInt16BE(255, packet.length - 4);
  assert.equal(summary(respond(packet, "udp")), web);
});

test("a response echoes the id, RD and the case, is authoritative and offers no recursion", () => {
  const withTtl = createResponder(catalog, { node: host.name, ttlSeconds: 5 });
  const packet = query("aLias.SerVice.CONSUL", "A", { flags: RECURSION_DESIRED });
  const { id, flag_rd, flag_aa, flag_ra, answers = [] } = decode(withTtl(packet, "udp") ?? packet);
  assert.deepEqual([id, flag_rd, flag_aa, flag_ra], [7, true, true, false]);
  assert.deepEqual(
    answers.map((each) => `${each.name} ${"ttl" in each && each.ttl}`),
    ["aLias.SerVice.CONSUL 5", "local.service.consul 5"],
  );
});

test("the zone and the datacenter can be chosen, and are validated", () => {
  const ask = responder({ zone: "SD.example.", datacenter: "eu" });
  assert.equal(ask("web.service.eu.sd.example"), web);
  assert.equal(ask("nobody.service.sd.example"), "NXDOMAIN, SOA of sd.example");
  assert.equal(ask("web.service.consul"), "REFUSED");
  for (const options of [
    { zone: "." },
    { zone: "a..b" },
    { datacenter: "a.b" },
    { ttlSeconds: 0.5 },
  ])
    assert.throws(() => responder(options), /^RangeError: Cannot use .*: expected/);
});

test("isOnlyPassing leaves warnings out", () => {
  assert.equal(responder({ isOnlyPassing: true })("rel.1.web.service.consul"), noName);
});

test("a catalog that has not been read, and a fault, give SERVFAIL", () => {
  const rcodes: string[] = [];
  const ask = responder({
    problem: () => "not read",
    onResponse: (rcode) => void rcodes.push(rcode),
  });
  assert.equal(ask("nobody.service.consul"), "SERVFAIL");
  assert.deepEqual(rcodes, ["SERVFAIL"]);
  assert.equal(responder({ mayRead: () => assert.fail() })("web.service.consul"), "SERVFAIL");
});

test("permissions apply to the registered spelling, at once, and hide what exists", () => {
  const keys = new Set([catalog.keys.service("Cased"), catalog.keys.service("alias")]);
  const ask = responder({ mayRead: (key) => keys.has(key) });
  assert.equal(ask("cased.service.consul"), "NOERROR, A 10.0.5.1");
  for (const name of [
    "web.service",
    "nobody.service",
    "alias.service",
    "host-1.node",
    "nobody.node",
  ])
    assert.equal(ask(`${name}.consul`), "REFUSED", name);
  assert.equal(ask("7.0.0.10.in-addr.arpa", "PTR"), "REFUSED");
  assert.equal(ask("consul", "NS"), `NOERROR, NS ${hostName}`);
  keys.clear();
  assert.equal(ask("cased.service.consul"), "REFUSED");
});

test("a node whose metadata are not shown has only the TXT records that are meant for DNS", () => {
  let isShown = true;
  const ask = responder({ showsMetadata: () => isShown });
  assert.equal(ask("host-1.node.consul", "TXT"), "NOERROR, TXT plain, TXT rack=r1");
  isShown = false;
  assert.equal(ask("host-1.node.consul", "TXT"), "NOERROR, TXT plain");
  assert.equal(ask("host-1.node.consul"), "NOERROR, A 10.0.0.7");
});

test("a change of the catalog shows in the next response", () => {
  const changing = new FixedCatalog([]);
  const ask = responder({}, changing);
  for (const last of [1, 2]) {
    changing.replace([instance("web", `10.0.0.${last}`)], [node("Up", `10.0.1.${last}`)]);
    assert.equal(ask("web.service.consul"), `NOERROR, A 10.0.0.${last}`);
    assert.equal(ask("up.node.consul"), `NOERROR, A 10.0.1.${last}`);
    assert.equal(ask(`${last}.0.0.10.in-addr.arpa`, "PTR"), "NOERROR, PTR web.service.dc1.consul");
  }
});

for (const [count, type, transport, buffer, limit, answers, addresses] of [
  [29, "A", "udp", undefined, 512, 29, 0],
  [30, "A", "udp", undefined, 512, 29, 0],
  [30, "A", "udp", 100, 512, 29, 0],
  [100, "A", "udp", 1_232, 1_232, 74, 0],
  [1_000, "A", "udp", 65_535, 8_192, 509, 0],
  [10, "SRV", "udp", undefined, 512, 10, 2],
  [11, "SRV", "udp", undefined, 512, 7, 7],
  [700, "SRV", "tcp", 512, 65_535, 700, 700],
  [2_000, "SRV", "tcp", undefined, 65_535, 886, 886],
] as const)
  test(`of ${count} ${type} records, ${answers} fit into ${limit} bytes (EDNS ${buffer})`, () => {
    const large = createResponder(new FixedCatalog(many(count)), { node: host.name });
    const response = large(query("many.service.consul", type, buffer && edns(buffer)), transport);
    assert.ok(response && response.length <= limit);
    const packet = decode(response);
    const targets = packet.answers?.map((each) => each.type === "SRV" && each.data.target);
    const owners = packet.additionals?.filter((each) => each.type === "A").map(({ name }) => name);
    assert.equal(packet.flag_tc, answers < count);
    assert.equal(new Set(packet.answers?.map((each) => JSON.stringify(each))).size, answers);
    assert.deepEqual(owners, targets?.slice(0, addresses));
    assert.equal(packet.additionals?.at(-1)?.type === "OPT", buffer !== undefined);
  });

test("every instance comes first sometimes, also in truncated responses", () => {
  const large = createResponder(new FixedCatalog(many(40)), { node: host.name });
  const packet = query("many.service.consul");
  const firsts = Array.from({ length: 2_000 }, () => large(packet, "udp")?.[packet.length + 15]);
  assert.equal(new Set(firsts).size, 40);
});

test("what is no ordinary query gets its error, or silence", () => {
  const name = "web.service.consul";
  const good = query(name);
  const header = good.subarray(0, 12);
  const opt = edns(512).additionals ?? [];
  const withOpt = query(name, "A", edns(512));
  const packets = {
    FORMERR: [
      header,
      good.subarray(0, -1),
      query(name, "A", { questions: [] }),
      query(name, "A", {
        questions: [
          { name, type: "A" },
          { name, type: "A" },
        ],
      }),
      query(`${"a".repeat(64)}.consul`),
      query(`${"a.".repeat(124)}consul`),
      Buffer.from([...header, 0xc0, 12, 0, 1, 0, 1]),
      Buffer.from(good).fill(0xff, 4, 12),
    ],
    "FORMERR, +. OPT 0": [
      query(name, "A", { additionals: [...opt, ...opt] }),
      query(name, "A", { answers: opt }),
      Buffer.from([...withOpt.subarray(0, -1), 4, 0, 10, 0, 8]),
    ],
    NOTIMP: [query(name, "A", { flags: 5 << 11 })],
    REFUSED: [query(name, "A", { questions: [{ name, type: "A", class: "CH" }] })],
    // BADVERS is 16: its upper bits are in the OPT record.
    "NOERROR, +. OPT 1": [query(name, "A", edns(512, 1))],
  };
  for (const [expected, list] of Object.entries(packets))
    for (const packet of list)
      assert.equal(summary(respond(packet, "udp")), expected, packet.toString("hex"));
  assert.equal(respond(good.subarray(0, 11), "udp"), undefined);
  assert.equal(respond(query(name, "A", { type: "response" }), "udp"), undefined);
});

/** Asks a catalog of its own. */
function askerOf(all: readonly Instance[], options: Partial<DnsOptions> = {}, nodes = [host]) {
  const respond = createResponder(new FixedCatalog(all, nodes), { node: host.name, ...options });
  return (name: string, type: RecordType = "A") => summary(respond(query(name, type), "udp"));
}

test("maxAddresses gives a sample without TC, and leaves SRV whole", () => {
  const sampled = askerOf(many(200), { maxAddresses: 3 });
  assert.match(sampled("many.service.consul"), /^NOERROR(, A [\d.]+){3}$/);
  assert.match(sampled("many.service.consul", "SRV"), /^NOERROR TC/);
  const filled = askerOf(many(200), { maxAddresses: 100 });
  assert.match(filled("many.service.consul"), /^NOERROR(, A [\d.]+){29}$/);
});

test("lan_ipv4 and lan_ipv6 give the addresses of their families", () => {
  const taggedAddresses = { lan_ipv6: "fd00::7", wan_ipv4: "10.9.9.9" };
  const on = { ...host, definition: { ...host.definition, taggedAddresses } };
  const tagged = (tag: string, address: string) => ({
    on,
    taggedAddresses: { [tag]: { address, port: 80 } },
  });
  const all = [
    instance("local", "", { on }),
    instance("four", "10.0.1.1", tagged("lan_ipv6", "no address")),
    instance("both", "fd00::1", tagged("lan_ipv4", "10.0.1.2")),
  ];
  const dual = askerOf(all, {}, [on]);
  assert.equal(dual("host-1.node.consul", "AAAA"), "NOERROR, AAAA fd00::7");
  assert.equal(dual("local.service.consul", "AAAA"), "NOERROR, AAAA fd00::7");
  assert.equal(dual("local.service.consul"), "NOERROR, A 10.0.0.7");
  assert.equal(dual("four.service.consul", "AAAA"), "NOERROR, SOA of consul");
  assert.equal(dual("both.service.consul"), "NOERROR, A 10.0.1.2");
  assert.equal(dual("both.service.consul", "AAAA"), "NOERROR, AAAA fd00::1");
  assert.equal(dual("2.1.0.10.in-addr.arpa", "PTR"), "NOERROR, PTR both.service.dc1.consul");
});

test("the name of a port selects the instances that have it, and their SRV port", () => {
  const ports = [{ name: "Admin", port: 81, isDefault: false }];
  const named = askerOf([
    instance("web", "", { ports, tags: ["v1"] }),
    instance("web", "10.0.1.2"),
  ]);
  for (const name of [
    "admin.port.web.service.consul",
    "admin.port.v1.web.service.dc1.consul",
    "v1.web.service.admin.port.dc1.consul",
    "_web._tcp.service.admin.port.consul",
  ])
    assert.match(named(name, "SRV"), /^NOERROR, SRV 1 10 81 Host-1\.node\.dc1\.consul, \+/, name);
  assert.match(named("v1.web.service.consul", "SRV"), /SRV 1 10 80 /);
  assert.match(named("grpc.port.web.service.consul"), /^NXDOMAIN/);
  for (const parent of ["port.web.service.consul", "service.admin.port.consul", "port.consul"])
    assert.equal(named(parent), "NOERROR, SOA of consul", parent);
});

test("a name gets the instances of the preferred zone if one is available there, else all", () => {
  const all = [
    instance("web", "10.0.1.1", { meta: { zone: "a" } }),
    instance("web", "10.0.1.2", { meta: { zone: "a" }, tags: ["v2"], status: "critical" }),
    instance("web", "10.0.2.1", { meta: { zone: "b" }, tags: ["v2"] }),
    instance("web", "10.0.3.1", { tags: ["v2"] }),
  ];
  const near = askerOf(all, { preferredZone: "a" });
  assert.equal(near("web.service.consul"), "NOERROR, A 10.0.1.1");
  assert.match(near("web.service.consul", "SRV"), /^NOERROR, SRV [^,]*, \+/);
  assert.equal(near("v2.web.service.consul"), "NOERROR, A 10.0.2.1, A 10.0.3.1");
});
