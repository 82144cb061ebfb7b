import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fc } from "../../../test/support/property.ts";
import { GrpcServerError } from "../src/errors.ts";
import { HeaderField } from "../src/hpack/header-field.ts";
import { HpackDecoder, type HpackDecoderOptions } from "../src/hpack/hpack-decoder.ts";
import { HpackEncoder } from "../src/hpack/hpack-encoder.ts";
import { HpackError } from "../src/hpack/hpack-error.ts";
import { codeBits, codes, endOfString } from "../src/hpack/huffman-code.ts";
import { decodeHuffman } from "../src/hpack/huffman-decoder.ts";
import { encodeHuffman, huffmanBytes } from "../src/hpack/huffman-encoder.ts";

/** Name and value of a field. */
type Pair = readonly [string, string];

/** A decoder with the limits of a server, or those given. */
function decoderWith(options: Partial<HpackDecoderOptions>): HpackDecoder {
  return new HpackDecoder({
    maxTableBytes: 4_096,
    maxListBytes: 16_384,
    maxFields: 128,
    ...options,
  });
}

/** Bytes of hexadecimal digits; spaces and line ends between them are ignored. */
function bytesOf(hex: string): Uint8Array {
  return new Uint8Array(Buffer.from(hex.replaceAll(/\s/g, ""), "hex"));
}

/** Fields as plain pairs, to compare. */
function pairsOf(fields: readonly HeaderField[]): Pair[] {
  return fields.map(({ name, value }) => [name, value]);
}

/** An integer of RFC 7541, 5.1 with the bits before its prefix. */
function integerBytes(pattern: number, maxPrefix: number, value: number): number[] {
  if (value < maxPrefix) return [pattern | value];
  const bytes = [pattern | maxPrefix];
  let rest = value - maxPrefix;
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes.push((rest % 128) | 128);
  return [...bytes, rest];
}

/** A string of RFC 7541, 5.2 without Huffman code. */
function stringBytes(text: string): number[] {
  return [...integerBytes(0, 127, text.length), ...Buffer.from(text, "latin1")];
}

/** A literal field (6.2) whose name is written out. */
function literalBytes(kind: "indexed" | "plain" | "never indexed", [name, value]: Pair): number[] {
  const first = { indexed: 0x40, plain: 0x00, "never indexed": 0x10 }[kind];
  return [first, ...stringBytes(name), ...stringBytes(value)];
}

/** A table size update (6.3). */
function sizeBytes(bytes: number): number[] {
  return integerBytes(0x20, 0x1f, bytes);
}

/** One block of an example: what it holds and the dynamic table after it, newest entry first. */
interface Block {
  readonly hex: string;
  readonly fields: readonly Pair[];
  readonly table: readonly Pair[];
  readonly tableBytes: number;
}

function check(decoder: HpackDecoder, blocks: readonly Block[]): void {
  for (const [place, { hex, fields, table, tableBytes }] of blocks.entries()) {
    const which = `block ${place + 1}`;
    assert.deepEqual(pairsOf(decoder.decode(bytesOf(hex)).fields), fields, which);
    assert.deepEqual(pairsOf(decoder.tableFields), table, `table after ${which}`);
    assert.equal(decoder.tableBytes, tableBytes, `size of the table after ${which}`);
  }
}

const authority: Pair = [":authority", "www.example.com"];
const noCache: Pair = ["cache-control", "no-cache"];
const custom: Pair = ["custom-key", "custom-value"];
const plain: readonly Pair[] = [
  [":method", "GET"],
  [":scheme", "http"],
  [":path", "/"],
];

/** C.3 and C.4 differ in the blocks only. */
function requests(hexes: readonly [string, string, string]): readonly Block[] {
  return [
    { hex: hexes[0], fields: [...plain, authority], table: [authority], tableBytes: 57 },
    {
      hex: hexes[1],
      fields: [...plain, authority, noCache],
      table: [noCache, authority],
      tableBytes: 110,
    },
    {
      hex: hexes[2],
      fields: [
        [":method", "GET"],
        [":scheme", "https"],
        [":path", "/index.html"],
        authority,
        custom,
      ],
      table: [custom, noCache, authority],
      tableBytes: 164,
    },
  ];
}

const cacheControl: Pair = ["cache-control", "private"];
const firstDate: Pair = ["date", "Mon, 21 Oct 2013 20:13:21 GMT"];
const laterDate: Pair = ["date", "Mon, 21 Oct 2013 20:13:22 GMT"];
const location: Pair = ["location", "https://www.example.com"];
const gzip: Pair = ["content-encoding", "gzip"];
const cookie: Pair = ["set-cookie", "foo=ASDJKHQKBZXOQWEOPIUAXQWEOIU; max-age=3600; version=1"];

/** C.5 and C.6 differ in the blocks only. */
function responses(hexes: readonly [string, string, string]): readonly Block[] {
  return [
    {
      hex: hexes[0],
      fields: [[":status", "302"], cacheControl, firstDate, location],
      table: [location, firstDate, cacheControl, [":status", "302"]],
      tableBytes: 222,
    },
    {
      hex: hexes[1],
      fields: [[":status", "307"], cacheControl, firstDate, location],
      table: [[":status", "307"], location, firstDate, cacheControl],
      tableBytes: 222,
    },
    {
      hex: hexes[2],
      fields: [[":status", "200"], cacheControl, laterDate, location, gzip, cookie],
      table: [cookie, gzip, laterDate],
      tableBytes: 215,
    },
  ];
}

describe("RFC 7541, appendix C", () => {
  it("C.2 single fields, indexed or not", () => {
    const header: Pair[] = [["custom-key", "custom-header"]];
    const examples: readonly Block[] = [
      {
        hex: "400a 6375 7374 6f6d 2d6b 6579 0d63 7573 746f 6d2d 6865 6164 6572",
        fields: header,
        table: header,
        tableBytes: 55,
      },
      {
        hex: "040c 2f73 616d 706c 652f 7061 7468",
        fields: [[":path", "/sample/path"]],
        table: [],
        tableBytes: 0,
      },
      {
        hex: "1008 7061 7373 776f 7264 0673 6563 7265 74",
        fields: [["password", "secret"]],
        table: [],
        tableBytes: 0,
      },
      { hex: "82", fields: [[":method", "GET"]], table: [], tableBytes: 0 },
    ];
    for (const example of examples) check(decoderWith({}), [example]);
  });

  it("C.3 requests without Huffman code", () => {
    const blocks = requests([
      "8286 8441 0f77 7777 2e65 7861 6d70 6c65 2e63 6f6d",
      "8286 84be 5808 6e6f 2d63 6163 6865",
      "8287 85bf 400a 6375 7374 6f6d 2d6b 6579 0c63 7573 746f 6d2d 7661 6c75 65",
    ]);
    check(decoderWith({}), blocks);
  });

  it("C.4 requests with Huffman code", () => {
    const blocks = requests([
      "8286 8441 8cf1 e3c2 e5f2 3a6b a0ab 90f4 ff",
      "8286 84be 5886 a8eb 1064 9cbf",
      "8287 85bf 4088 25a8 49e9 5ba9 7d7f 8925 a849 e95b b8e8 b4bf",
    ]);
    check(decoderWith({}), blocks);
  });

  it("C.5 responses without Huffman code, with eviction", () => {
    const blocks = responses([
      `4803 3330 3258 0770 7269 7661 7465 611d 4d6f 6e2c 2032 3120 4f63 7420 3230 3133
       2032 303a 3133 3a32 3120 474d 546e 1768 7474 7073 3a2f 2f77 7777 2e65 7861 6d70
       6c65 2e63 6f6d`,
      "4803 3330 37c1 c0bf",
      `88c1 611d 4d6f 6e2c 2032 3120 4f63 7420 3230 3133 2032 303a 3133 3a32 3220 474d
       54c0 5a04 677a 6970 7738 666f 6f3d 4153 444a 4b48 514b 425a 584f 5157 454f 5049
       5541 5851 5745 4f49 553b 206d 6178 2d61 6765 3d33 3630 303b 2076 6572 7369 6f6e
       3d31`,
    ]);
    check(decoderWith({ maxTableBytes: 256 }), blocks);
  });

  it("C.6 responses with Huffman code, with eviction", () => {
    const blocks = responses([
      `4882 6402 5885 aec3 771a 4b61 96d0 7abe 9410 54d4 44a8 2005 9504 0b81 66e0 82a6
       2d1b ff6e 919d 29ad 1718 63c7 8f0b 97c8 e9ae 82ae 43d3`,
      "4883 640e ffc1 c0bf",
      `88c1 6196 d07a be94 1054 d444 a820 0595 040b 8166 e084 a62d 1bff c05a 839b d9ab
       77ad 94e7 821d d7f2 e6c7 b335 dfdf cd5b 3960 d5af 2708 7f36 72c1 ab27 0fb5 291f
       9587 3160 65c0 03ed 4ee5 b106 3d50 07`,
    ]);
    check(decoderWith({ maxTableBytes: 256 }), blocks);
  });
});

/** Malformed blocks, and the error of each. */
const faults: Readonly<Record<string, string>> = {
  // 2.3.3 and 6.1: indices
  "80": "at byte 0: index 0 is outside of the tables",
  be: "at byte 0: index 62 is outside of the tables, expected 1 to 61",
  "7f00 0176": "index 63 is outside",
  "0f2f 0176": "index 62 is outside",
  ff80ffffff07: "index 2147483647 is outside",
  // 4.2 and 6.3: table sizes
  "822a": "at byte 1: a table size update comes after a field",
  "3fe21f": "at byte 0: a table size of 4097 is above the limit of 4096",
  // 5.1: integers
  ff81ffffff07: "an integer is larger than 2^31-1",
  ffffffffffffffffffff7f: "an integer is larger than 2^31-1",
  "0f8080808080 00 0176": "at byte 5: an integer is larger",
  ff: "at byte 1: the block ends within an integer",
  "007f": "the block ends within an integer",
  // 5.2: strings
  "40": "at byte 1: the block ends before a string",
  "000161": "at byte 3: the block ends before a string",
  "000561": "at byte 2: a string of 5 bytes has only 1 left in the block",
  "048561": "a string of 5 bytes has only 1 left",
  // 5.2: Huffman code. "a" is 00011, "0" is 00000, "{" is 7ffe in 15 bits.
  "04821fff": "at byte 3: the padding of a Huffman string is longer than 7 bits",
  "0481ff": "the padding of a Huffman string is longer than 7 bits",
  "048118": "at byte 2: the padding of a Huffman string is not all ones",
  "048100": "not all ones",
  "0484ffffffff": "a Huffman string contains its end-of-string symbol",
  "04851fffffffff": "a Huffman string contains its end-of-string symbol",
  "0481fe": "at byte 2: a Huffman string ends within a code",
  "0482fffe": "at byte 3: a Huffman string ends within a code",
};

function fails(hex: string, message: string, decoder = decoderWith({})): void {
  assert.throws(
    () => decoder.decode(bytesOf(hex)),
    (error) => {
      assert.ok(error instanceof HpackError && error instanceof GrpcServerError);
      assert.equal(error.code, "header-compression");
      assert.ok(error.message.startsWith(`Cannot decode header block at byte ${error.offset}: `));
      assert.ok(error.message.includes(message), `${hex}: ${error.message}`);
      return true;
    },
  );
}

describe("HpackDecoder", () => {
  const add = literalBytes("indexed", ["a", "1"]);

  it("reports what is wrong with a block and where, even after the limit of its list", () => {
    for (const [hex, message] of Object.entries(faults)) {
      fails(hex, message);
      fails(hex, message, decoderWith({ maxFields: 0 }));
    }
  });

  it("4.4 an entry as large as the table stays alone, a larger one empties the table", () => {
    const decoder = decoderWith({ maxTableBytes: 100 });
    const add = (value: string): void => {
      decoder.decode(Uint8Array.from(literalBytes("indexed", ["a", value])));
    };
    add("1");
    add("x".repeat(67));
    assert.equal(decoder.tableFields.length, 1);
    assert.equal(decoder.tableBytes, 100);
    add("x".repeat(68));
    assert.equal(decoder.tableFields.length, 0);
    assert.equal(decoder.tableBytes, 0);
  });

  it("4.4 a new entry may take its name from the entry that it evicts", () => {
    const decoder = decoderWith({ maxTableBytes: 64 });
    decoder.decode(Uint8Array.from(literalBytes("indexed", ["name", "x".repeat(20)])));
    const list = decoder.decode(Uint8Array.from([0x7e, ...stringBytes("y".repeat(20))]));
    assert.deepEqual(pairsOf(list.fields), [["name", "y".repeat(20)]]);
    assert.deepEqual(pairsOf(decoder.tableFields), [["name", "y".repeat(20)]]);
  });

  it("4.3 a smaller size evicts, size 0 empties the table", () => {
    const decoder = decoderWith({});
    decoder.decode(Uint8Array.from([...add, ...add]));
    decoder.decode(Uint8Array.from(sizeBytes(34)));
    assert.equal(decoder.tableFields.length, 1);
    decoder.decode(Uint8Array.from([...sizeBytes(0), ...sizeBytes(4_096), ...add]));
    assert.equal(decoder.tableFields.length, 1);
    decoder.decode(Uint8Array.from(sizeBytes(0)));
    assert.equal(decoder.tableBytes, 0);
  });

  it("4.2 after a lowered setting is acknowledged the next block has to begin with it", () => {
    for (const hex of ["82", "", "4000"]) {
      const lowered = decoderWith({});
      lowered.decode(Uint8Array.of(0x82));
      lowered.setMaxTableBytes(100);
      fails(hex, "does not begin by lowering the table size to 100", lowered);
    }
    const decoder = decoderWith({});
    decoder.decode(Uint8Array.from([...add, ...add, ...add]));
    decoder.setMaxTableBytes(100);
    decoder.decode(Uint8Array.from([...sizeBytes(100), 0x82]));
    assert.equal(decoder.tableFields.length, 2);
    decoder.decode(Uint8Array.of(0x82));
  });

  it("5.2 strings hold any bytes", () => {
    const every = String.fromCharCode(...Array.from({ length: 256 }, (_value, byte) => byte));
    const block = Uint8Array.from(literalBytes("plain", [every, every]));
    assert.deepEqual(pairsOf(decoderWith({}).decode(block).fields), [[every, every]]);
  });

  it("6.2 names come from both tables", () => {
    const decoder = decoderWith({});
    decoder.decode(Uint8Array.from(literalBytes("indexed", ["a", "1"])));
    const block = [0x7e, ...stringBytes("2"), ...integerBytes(0, 0x0f, 62), ...stringBytes("3")];
    const list = decoder.decode(Uint8Array.from([...block, 0x04, ...stringBytes("/p")]));
    assert.deepEqual(pairsOf(list.fields), [
      ["a", "2"],
      ["a", "3"],
      [":path", "/p"],
    ]);
  });

  it("keeps the list at its limits and calls the next field too large", () => {
    const three = [...add, 0x82, 0x82]; // 34, 42, 42 bytes
    for (const [options, kept] of [
      [{ maxListBytes: 118 }, 3],
      [{ maxListBytes: 117 }, 2],
      [{ maxListBytes: 33 }, 0],
      [{ maxFields: 3 }, 3],
      [{ maxFields: 2 }, 2],
    ] as const) {
      const list = decoderWith(options).decode(Uint8Array.from(three));
      assert.equal(list.fields.length, kept, JSON.stringify(options));
      assert.equal(list.isTooLarge, kept < 3, JSON.stringify(options));
    }
  });

  it("keeps the tables equal after a list that was too large", () => {
    const fits = literalBytes("indexed", ["b", "2"]);
    const tooLong = literalBytes("indexed", ["c", "x".repeat(5_000)]);
    const plain = literalBytes("plain", ["d", "x".repeat(50_000)]);
    const named = [...integerBytes(0x40, 0x3f, 62), ...stringBytes("3")];
    const blocks = [
      [...fits, 0x82, 0xbe, ...literalBytes("indexed", ["e", "4"]), ...named],
      [...fits, ...plain, ...named],
      [...fits, ...tooLong, ...literalBytes("indexed", ["e", "4"])],
      [...plain, ...integerBytes(0x40, 0x3f, 1), 0x81, 0x1f],
    ];
    const narrow = decoderWith({ maxListBytes: 40 });
    const wide = decoderWith({ maxListBytes: 10 ** 6 });
    for (const block of blocks) {
      assert.ok(narrow.decode(Uint8Array.from(block)).isTooLarge);
      assert.ok(!wide.decode(Uint8Array.from(block)).isTooLarge);
      assert.deepEqual(narrow.tableFields, wide.tableFields);
    }
    const after = Uint8Array.of(0x82);
    assert.deepEqual(narrow.decode(after).isTooLarge, true, "42 bytes");
    assert.deepEqual(pairsOf(wide.decode(after).fields), [[":method", "GET"]]);
  });

  const request = Uint8Array.from([0x83, 0x86, ...literalBytes("plain", [":path", "/a.B/C"])]);

  it("gives the same list for the same bytes", () => {
    const decoder = decoderWith({});
    const list = decoder.decode(request);
    assert.equal(decoder.decode(request), list);
    assert.equal(decoder.decode(request.slice()), list);
    const other = request.slice();
    other[other.length - 1] = 0x44;
    assert.deepEqual(pairsOf(decoder.decode(other).fields).at(-1), [":path", "/a.B/D"]);
    assert.equal(decoder.decode(request), list);
  });

  it("keeps its own copy of the bytes", () => {
    const decoder = decoderWith({});
    const bytes = request.slice();
    const list = decoder.decode(bytes);
    bytes[bytes.length - 1] = 0x44;
    assert.notEqual(decoder.decode(bytes), list);
    assert.equal(decoder.decode(request), list);
  });
});

function frozen(...pairs: readonly Pair[]): readonly HeaderField[] {
  return Object.freeze(pairs.map(([name, value]) => new HeaderField(name, value)));
}

function hexOf(block: Uint8Array): string {
  return Buffer.from(block).toString("hex");
}

const head = frozen([":status", "200"], ["content-type", "application/grpc"]);
const ok = frozen(["grpc-status", "0"]);
const failed = frozen(["grpc-status", "5"], ["grpc-message", "no such thing"]);

describe("HpackEncoder", () => {
  it("refers to the static table for a whole field, or for its name", () => {
    const encoder = new HpackEncoder();
    assert.equal(hexOf(encoder.encode(frozen([":status", "200"]))), "88");
    assert.equal(hexOf(encoder.encode(frozen([":status", "415"]))), "0803343135");
    assert.equal(hexOf(encoder.encode(frozen(["www-authenticate", ""]))), "bd");
    // C.2.2, but in Huffman code, which is shorter.
    assert.equal(
      hexOf(encoder.encode(frozen([":path", "/sample/path"]))),
      "04896103a6ba0ac5634cff",
    );
  });

  it("encodes a repeated response in two bytes and one byte", () => {
    const encoder = new HpackEncoder();
    assert.equal(hexOf(encoder.encode(head)), "885f8b1d75d0620d263d4c4d6564");
    assert.equal(hexOf(encoder.encode(ok)), "40889acac8b21234da8f0130");
    assert.equal(hexOf(encoder.encode(head)), "88bf");
    assert.equal(hexOf(encoder.encode(ok)), "be");
  });

  it("gives the same bytes for the same frozen list once they are stable", () => {
    const encoder = new HpackEncoder();
    encoder.encode(head);
    const stable = encoder.encode(head);
    assert.equal(encoder.encode(head), stable);
    encoder.encode(ok); // This enters the table, so the index of the content type changes.
    assert.notEqual(encoder.encode(head), stable);
    const stableAgain = encoder.encode(head);
    encoder.encode(failed);
    encoder.encode(ok);
    assert.equal(encoder.encode(head), stableAgain);
    encoder.setMaxTableBytes(4_096);
    assert.equal(encoder.encode(head), stableAgain, "nothing changed");
  });

  it("never puts messages, metadata or other statuses into the table", () => {
    const encoder = new HpackEncoder();
    const decoder = decoderWith({});
    const lists = [failed, frozen(["x-token", "secret"]), frozen(["content-type", "text/plain"])];
    for (let round = 0; round < 3; round += 1) {
      for (const list of lists) decoder.decode(encoder.encode(list));
    }
    assert.deepEqual(decoder.tableFields, []);
  });

  it("rejects a character above U+00FF without changing the table", () => {
    const encoder = new HpackEncoder();
    const list = [new HeaderField("grpc-status", "0"), new HeaderField("a", "b\u20ac")];
    assert.throws(() => encoder.encode(list), /^RangeError: .*character U\+20ac is no byte$/);
    const decoder = decoderWith({});
    assert.deepEqual(pairsOf(decoder.decode(encoder.encode(ok)).fields), [["grpc-status", "0"]]);
  });

  it("announces a smaller table at the start of the next block (6.3) and evicts", () => {
    const encoder = new HpackEncoder();
    encoder.encode(head);
    encoder.encode(ok);
    encoder.setMaxTableBytes(50);
    // 3f13 is size 50; the status, 44 bytes, has to enter again.
    assert.equal(hexOf(encoder.encode(head)), "3f13880f108b1d75d0620d263d4c4d6564");
    assert.equal(hexOf(encoder.encode(ok)), "be");
  });

  it("announces the smallest and the last size if there were several changes (4.2)", () => {
    const encoder = new HpackEncoder();
    encoder.encode(ok);
    encoder.setMaxTableBytes(0);
    encoder.setMaxTableBytes(100);
    assert.equal(hexOf(encoder.encode([])), "203f45");
    assert.equal(hexOf(encoder.encode([])), "");
    encoder.setMaxTableBytes(0);
    encoder.setMaxTableBytes(4_096);
    assert.equal(hexOf(encoder.encode([])), "203fe11f");
  });

  it("announces when the table grows again", () => {
    const encoder = new HpackEncoder();
    encoder.setMaxTableBytes(0);
    encoder.encode(ok);
    encoder.setMaxTableBytes(200);
    assert.equal(hexOf(encoder.encode(ok)), "3fa90140889acac8b21234da8f0130");
    assert.equal(hexOf(encoder.encode(ok)), "be");
  });
});

const text = fc.oneof(
  fc.string({ maxLength: 40 }),
  fc.uint8Array({ maxLength: 60 }).map((bytes) => Buffer.from(bytes).toString("latin1")),
);
const latin1 = text.map((value) => Buffer.from(value, "utf8").toString("latin1"));
const pair: fc.Arbitrary<Pair> = fc.oneof(
  fc.tuple(latin1, latin1),
  fc.constantFrom<Pair>(
    [":status", "200"],
    [":status", "404"],
    ["content-type", "application/grpc"],
    ["grpc-status", "0"],
    ["grpc-status", "3"],
    ["grpc-encoding", "gzip"],
    ["date", "today"],
  ),
);

/** The slow and plain model of 5.2: the code of each symbol as a text of bits. */
function huffmanBits(bytes: Uint8Array): string {
  let bits = "";
  for (const byte of bytes) {
    bits += (codes[byte] ?? 0).toString(2).padStart(codeBits[byte] ?? 0, "0");
  }
  return bits.padEnd(Math.ceil(bits.length / 8) * 8, "1");
}

describe("Huffman code", () => {
  it("is the one of appendix B at its corners", () => {
    const samples = [
      ["0", 0x0, 5],
      ["t", 0x9, 5],
      [" ", 0x14, 6],
      ["z", 0x7b, 7],
      ["X", 0xfc, 8],
      ["!", 0x3f8, 10],
      ["|", 0x7fc, 11],
      ["#", 0xffa, 12],
      ["~", 0x1ffd, 13],
      ["}", 0x3ffd, 14],
      ["{", 0x7ffe, 15],
      ["\\", 0x7fff0, 19],
      ["\x80", 0xfffe6, 20],
      ["\x99", 0x1fffdc, 21],
      ["\x01", 0x7fffd8, 23],
      ["\t", 0xffffea, 24],
      ["\xc7", 0x1ffffec, 25],
      ["\xff", 0x3ffffee, 26],
      ["\xfe", 0x7fffff0, 27],
      ["\x7f", 0xffffffc, 28],
      ["\n", 0x3ffffffc, 30],
      ["\x16", 0x3ffffffe, 30],
    ] as const;
    for (const [character, code, bits] of samples) {
      const symbol = character.charCodeAt(0);
      assert.deepEqual([codes[symbol], codeBits[symbol]], [code, bits], JSON.stringify(character));
    }
    assert.equal(codes[endOfString], 2 ** 30 - 1);
  });

  it("is complete: every sequence of bits begins with one code", () => {
    const sum = codeBits.reduce((total, bits) => total + 2 ** (30 - bits), 0);
    assert.equal(sum, 2 ** 30);
  });

  it("encodes as the plain model does and decodes what it encoded", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
        const value = Buffer.from(bytes).toString("latin1");
        const target = new Uint8Array(huffmanBytes(value));
        assert.equal(encodeHuffman(value, target, 0), target.length);
        const bits = Array.from(target, (byte) => byte.toString(2).padStart(8, "0")).join("");
        assert.equal(bits, huffmanBits(bytes));
        const decoded = new Uint8Array(bytes.length);
        assert.equal(decodeHuffman(target, 0, target.length, decoded), bytes.length);
        assert.deepEqual(decoded, bytes);
      }),
      { numRuns: 200 },
    );
  });

  it("decodes any bytes to the one string that they encode, or rejects them", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 24 }), fc.nat(8), (bytes, ones) => {
        const coded = Uint8Array.from([...bytes, ...new Array<number>(ones % 3).fill(0xff)]);
        const target = new Uint8Array(coded.length * 2);
        let length: number;
        try {
          length = decodeHuffman(coded, 0, coded.length, target);
        } catch (error) {
          assert.ok(error instanceof HpackError);
          return;
        }
        const value = Buffer.from(target.subarray(0, length)).toString("latin1");
        const again = new Uint8Array(huffmanBytes(value));
        encodeHuffman(value, again, 0);
        assert.deepEqual(again, coded, "the code is unique, so it has to come back");
      }),
      { numRuns: 500 },
    );
  });
});

describe("HPACK round trips", () => {
  const step = fc.oneof(
    { weight: 6, arbitrary: fc.array(pair, { maxLength: 12 }) },
    { weight: 1, arbitrary: fc.constantFrom(0, 31, 44, 60, 100, 500, 4_096, 10_000) },
  );

  it("decodes what was encoded, with sizes of the table that change", async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
        const encoder = new HpackEncoder();
        const decoder = decoderWith({ maxListBytes: 10 ** 6, maxFields: 1_000 });
        const lists: (readonly HeaderField[])[] = [];
        for (const now of steps) {
          if (typeof now === "number") {
            decoder.setMaxTableBytes(now);
            encoder.setMaxTableBytes(now);
            continue;
          }
          lists.push(Object.freeze(now.map(([name, value]) => new HeaderField(name, value))));
          for (const fields of lists.slice(-3)) {
            const list = decoder.decode(encoder.encode(fields));
            assert.deepEqual(pairsOf(list.fields), pairsOf(fields));
            assert.ok(!list.isTooLarge);
          }
        }
      }),
      { numRuns: 100 },
    );
  });
});

/** A block built from valid parts, so that random blocks reach the tables. */
const part = fc.oneof(
  fc.integer({ min: 0, max: 90 }).map((index) => integerBytes(0x80, 0x7f, index)),
  fc
    .tuple(fc.constantFrom("indexed", "plain", "never indexed"), pair)
    .map(([kind, field]) => literalBytes(kind, field)),
  fc
    .tuple(fc.constantFrom(0x40, 0x00), fc.integer({ min: 1, max: 80 }), latin1)
    .map(([bits, index, value]) => [
      ...integerBytes(bits, bits === 0 ? 0x0f : 0x3f, index),
      ...stringBytes(value),
    ]),
);
const randomBlock = fc
  .tuple(
    fc.array(
      fc.integer({ min: 0, max: 300 }).map((bytes) => sizeBytes(bytes)),
      { maxLength: 1 },
    ),
    fc.array(part, { maxLength: 10 }),
    fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 2 }),
  )
  .map(([updates, parts, faults]) => {
    const bytes = Uint8Array.from([...updates, ...parts].flat());
    for (const [place, value] of faults) bytes[place % Math.max(1, bytes.length)] = value;
    return bytes;
  });

describe("HpackDecoder under random blocks", () => {
  it("gives a list or an HpackError, keeps its bounds, and caching changes nothing", async () => {
    await fc.assert(
      fc.property(
        fc.array(randomBlock, { minLength: 1, maxLength: 20 }),
        fc.boolean(),
        (blocks, twice) => {
          const options = { maxTableBytes: 300, maxListBytes: 400, maxFields: 6 };
          const decoder = decoderWith(options);
          // A new limit each time clears its cache, so it always decodes the block.
          const uncached = decoderWith(options);
          for (const bytes of twice ? blocks.flatMap((one) => [one, one, one]) : blocks) {
            const kept = attempt(() => decoder.decode(bytes));
            uncached.setMaxTableBytes(0);
            uncached.setMaxTableBytes(options.maxTableBytes);
            const plain = attempt(() => uncached.decode(bytes));
            assert.deepEqual(kept, plain);
            assert.deepEqual(decoder.tableFields, uncached.tableFields);
            assert.ok(decoder.tableBytes <= options.maxTableBytes);
            if (kept instanceof HpackError) return;
            assert.ok(kept.fields.length <= options.maxFields);
            const size = kept.fields.reduce(
              (total, { name, value }) => total + name.length + value.length + 32,
              0,
            );
            assert.ok(size <= options.maxListBytes);
          }
        },
      ),
      { numRuns: 400 },
    );
  });
});

function attempt<T>(work: () => T): T | HpackError {
  try {
    return work();
  } catch (error) {
    if (error instanceof HpackError) return error;
    throw error;
  }
}
