/** The aggregator reads what bcf8506 and 6e51696a wrote, and cleanly refuses damage. */
import assert from "node:assert/strict";
import { appendFileSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { serialize } from "node:v8";
import { NodeFileSystem } from "@quorate/platform";
import * as fc from "fast-check";
import { compressSync, uncompressSync } from "snappy";
import { readRecords } from "../src/storage/record-file.ts";
import {
  decodeRecord,
  decodeState,
  encodeState,
  StateFormatError,
} from "../src/storage/state-format.ts";
import { decodeTransfer } from "../src/storage/state-transfer.ts";
import { damage, fuzz, fuzzDamage } from "../../../test/support/fuzz.ts";
import { growsLinearly } from "../../../test/support/growth.ts";
import { unpackFixture } from "../../../test/integration/compatibility/fixture.ts";
import { killedAt, resume } from "../../../test/integration/compatibility/resume-aggregator.ts";

const fixture = unpackFixture("bcf8506.tgz");
const transfer = readFileSync(join(fixture, "transfer"));
const expected = (name: string): string => readFileSync(join(fixture, `${name}.results`), "utf8");
const uncompress = (bytes: Uint8Array): Buffer => Buffer.from(uncompressSync(Buffer.from(bytes)));
const isRefusal = (error: unknown): boolean => error instanceof StateFormatError;

function pathOf(kind: "state" | "journal", folder = fixture): string {
  const name = readdirSync(join(folder, "aggregator")).find((each) => each.startsWith(kind));
  return join(folder, "aggregator", name ?? "");
}

async function all<T>(source: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const each of source) found.push(each);
  return found;
}

function chunksOf(bytes: Buffer, size: number): Buffer[] {
  const length = Math.ceil(bytes.length / size);
  return Array.from({ length }, (_, index) => bytes.subarray(index * size, (index + 1) * size));
}

function framed(part: Uint8Array): Buffer {
  const length = Buffer.alloc(4);
  length.writeUInt32LE(part.length);
  return Buffer.concat([length, part]);
}

const entries = await all(readRecords(new NodeFileSystem(), pathOf("journal")));
const parts = await all(readRecords(new NodeFileSystem(), pathOf("state")));
for (let at = 0; transfer.readUInt32LE(at) > 0; at += 4 + transfer.readUInt32LE(at)) {
  parts.push(transfer.subarray(at + 4, at + 4 + transfer.readUInt32LE(at)));
}

/**
 * Gives results the timestamps of the earlier release. It had a total's starting value in the
 * middle of the window, and the end of the window for a total whose samples break off. Both are off
 * the whole second now.
 */
function restamped(results: string, earlier: string): string {
  const stamps = earlier.split("\n").map((line) => line.split(" "));
  return results.replace(/^(\S+) (\d+)/gm, (same, series: string, millis: string) => {
    const next = stamps.find(([name, at]) => name === series && Number(at) >= Number(millis));
    return next === undefined || millis.endsWith("000") ? same : `${series} ${next[1]}`;
  });
}

/**
 * Leaves out where the earlier release repeated a value while the inputs were silent, and this one
 * sends nothing.
 */
function withoutSilence(earlier: string, results: string): string {
  const sent = new Set(results.split("\n"));
  const valueOf = (line = ""): string => line.replace(/ \d+ /, " ");
  return earlier
    .split("\n")
    .filter((line, at, all) => sent.has(line) || valueOf(line) !== valueOf(all[at - 1]))
    .join("\n");
}

/**
 * Cuts each series at the last window that bcf8506 sent: results now go on until their series end.
 */
function asFarAs(results: string, name: string): string {
  const lines = (text: string) => text.split("\n").map((line) => line.split(" "));
  const ends = new Map(lines(expected(name)).map(([series, millis]) => [series, Number(millis)]));
  return lines(restamped(results, expected(name)))
    .filter(([series, millis]) => !(Number(millis) > (ends.get(series) ?? Infinity)))
    .map((words) => words.join(" "))
    .join("\n");
}

test("from a directory of bcf8506, the results are those that it would have sent", async () => {
  assert.equal(
    asFarAs(await resume(fixture, killedAt.bcf8506), "directory"),
    expected("directory"),
  );
});

test("so they are from the state of a replica of bcf8506", async () => {
  const results = await resume(fixture, killedAt.bcf8506, decodeTransfer(chunksOf(transfer, 3)));
  assert.equal(asFarAs(results, "transfer"), expected("transfer"));
});

test("from a directory or a replica of 6e51696a, the results are those that it would have sent", async () => {
  const folder = unpackFixture("6e51696a.tgz");
  const read = (name: string): Buffer => readFileSync(join(folder, name));
  for (const [name, state] of [
    ["directory", undefined],
    ["transfer", decodeTransfer([read("transfer")])],
  ] as const) {
    const results = await resume(folder, killedAt["6e51696a"], state);
    const earlier = read(`${name}.results`).toString();
    const now = restamped(results, earlier);
    assert.equal(now, withoutSilence(earlier, now), name);
  }
});

test("a later version is refused; zeros after the journal are no damage", async () => {
  const later = compressSync(serialize({ version: 5, part: "head" }));
  assert.throws(() => decodeState(later), /has version 5, expected 1 to 4/);
  const folder = unpackFixture("bcf8506.tgz");
  appendFileSync(pathOf("journal", folder), Buffer.alloc(4_096));
  assert.equal(asFarAs(await resume(folder, killedAt.bcf8506), "directory"), expected("directory"));
});

const damages = fc.array(fuzzDamage, { minLength: 1, maxLength: 3 });
/** Damage goes below the compression as well, where it reaches the fields. */
const readers = [
  ...entries.map((bytes) => ({ bytes, read: decodeRecord })),
  ...parts.map((bytes) => ({
    bytes: uncompress(bytes),
    read: (damaged: Buffer) => encodeState(decodeState(compressSync(damaged))),
  })),
  ...parts.map(() => ({
    bytes: transfer,
    read: (damaged: Buffer) => all(decodeTransfer([damaged])),
  })),
];

fuzz(
  "damaged records and transfers are read or cleanly refused",
  { inputs: fc.tuple(fc.constantFrom(...readers), damages), runs: 600 },
  async ([{ bytes, read }, hows]) => {
    try {
      await read(hows.reduce<Buffer>(damage, Buffer.from(bytes)));
    } catch (error) {
      if (!isRefusal(error)) throw error;
    }
  },
);

const packed = (value: unknown): Buffer => framed(compressSync(serialize(value)));

growsLinearly("a transfer is read in linear time", {
  shapes: {
    "one long part": (size) => framed(Buffer.alloc(size, 0xff)),
    "many tiny parts": (size) => Buffer.alloc(size, packed({ part: "waiting" })),
    "a long list": (size) =>
      packed({
        part: "series",
        keys: [],
        kinds: [],
        lastMillis: Array.from({ length: size / 16 }, (_, at) => at / 3),
      }),
    "a list of holes": () =>
      packed({ part: "head", beganMillis: 0, closed: Object.assign([], { length: 2 ** 32 - 1 }) }),
    "deep nesting": (size) =>
      framed(compressSync(Buffer.concat([Buffer.of(0xff, 15), Buffer.alloc(size, "A\u0001")]))),
  },
  read: (bytes) => all(decodeTransfer(chunksOf(bytes, 256))),
  isRefusal,
  size: 2 ** 19,
});
