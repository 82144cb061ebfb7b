import assert from "node:assert/strict";
import { decode } from "dns-packet";
import * as fc from "fast-check";
import { damage, fuzz, fuzzDamage } from "../../../test/support/fuzz.ts";
import { growsLinearly } from "../../../test/support/growth.ts";
import { createResponder } from "../src/responder.ts";
import { edns, FixedCatalog, host, instance, many, node, query, summary } from "./fixture.ts";

const respond = createResponder(new FixedCatalog(many(40)), { node: host.name });
const types = fc.constantFrom(
  ...(["A", "AAAA", "SRV", "TXT", "PTR", "NS", "SOA", "CNAME"] as const),
);
const label = fc.constantFrom(
  "many",
  "service",
  "node",
  "addr",
  "dc1",
  "_many",
  "_tcp",
  "_",
  "0a010001",
  "host-1",
  "é",
  "a".repeat(63),
);

fuzz(
  "a damaged query gets silence or a well-formed response that fits",
  {
    inputs: fc.tuple(
      fc.array(label, { maxLength: 5 }),
      types,
      fc.boolean(),
      fc.array(fuzzDamage, { maxLength: 3 }),
    ),
    runs: 1_000,
  },
  ([labels, type, hasEdns, damages]) => {
    const whole = query([...labels, "consul"].join("."), type, hasEdns ? edns(600) : {});
    const packet = damages.reduce(damage, whole);
    const response = respond(packet, "udp");
    assert.equal(response === undefined, packet.length < 12 || packet.readUInt8(2) >= 0x80);
    if (response === undefined) return;
    assert.doesNotMatch(summary(response), /^SERVFAIL/);
    const { id, additionals } = decode(response);
    assert.equal(id, packet.readUInt16BE());
    assert.ok(response.length <= (additionals?.at(-1)?.type === "OPT" ? 8_192 : 512));
  },
);

const text = fc.oneof(
  fc.string({ unit: "binary" }),
  fc.string({ unit: fc.constantFrom("a", ".", "a".repeat(62), "a".repeat(9_000)) }),
  fc.ipV4(),
  fc.ipV6(),
  fc.domain(),
);

fuzz(
  "whatever is registered, responses are well-formed",
  { inputs: fc.tuple(text, text, text, types), runs: 500 },
  ([name, address, tag, type]) => {
    const on = node(name, address, { [name]: tag });
    const catalog = new FixedCatalog(
      [
        instance("web", "", { on, tags: [tag] }),
        instance("web", address),
        instance(name, "10.0.0.1"),
      ],
      [on, node("other", address, { [name]: tag })],
    );
    const own = createResponder(catalog, { node: name });
    for (const asked of [
      "web.service.consul",
      "other.node.consul",
      "consul",
      "1.0.0.10.in-addr.arpa",
    ])
      assert.match(summary(own(query(asked, type), "tcp")), /^(NOERROR|REFUSED)/);
  },
);

/** A good question and, in the additional section, whatever follows. */
function withRecords(count: number, records: Buffer): Buffer {
  const packet = Buffer.concat([query("many.service.consul"), records]);
  packet.writeUInt16BE(count, 10);
  return packet;
}

/** Half is a chain of pointers in one record; the names of all other records point to its end. */
function pointerChain(size: number): Buffer {
  const begin = withRecords(0, Buffer.alloc(11)).length;
  const links = Math.floor(size / 9);
  const first = Buffer.alloc(11 + 2 * links);
  first.writeUInt16BE(2 * links, 9);
  for (let link = 0; link < links; link++)
    first.writeUInt16BE(0xc000 | (link === 0 ? 12 : begin + 2 * (link - 1)), 11 + 2 * link);
  const record = Buffer.alloc(12);
  record.writeUInt16BE(0xc000 | (begin + 2 * (links - 1)));
  const count = Math.floor(size / 24);
  return withRecords(count + 1, Buffer.concat([first, Buffer.alloc(12 * count, record)]));
}

growsLinearly("queries are read in linear time", {
  shapes: {
    "a chain of pointers": pointerChain,
    "one long name": (size) => query("a.".repeat(size / 2)),
    "tiny records": (size) => withRecords(0xffff, Buffer.alloc(size)),
    "tiny questions": (size) => Buffer.alloc(size).fill(0xff, 4, 6),
    "tiny options": (size) =>
      withRecords(
        1,
        Buffer.from([0, 0, 41, 2, 0, 0, 0, 0, 0, size >> 8, size, ...Buffer.alloc(size)]),
      ),
  },
  read: (packet) => assert.match(summary(respond(packet, "tcp")), /^(NOERROR|FORMERR)/),
  isRefusal: () => false,
  size: 64_000,
});
