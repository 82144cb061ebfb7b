/** Reads `table.txt`. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

/** The rules of access. Each admits fewer than the one before. */
export const rules = ["anyone", "senders", "user", "keys", "root", "ticket"];

/** A route, and whom it admits. */
export interface Row {
  readonly listener: string;
  /** The HTTP method; empty for gRPC. */
  readonly method: string;
  readonly path: string;
  readonly rule: string;
}

/** What somebody without credentials gets from a port. */
export interface PortRow {
  readonly port: string;
  /** The number that it has by default. */
  readonly number: string;
  /** `judged`, `ignored`, or `unreachable` for a port that takes no connection. */
  readonly passwords: string;
  readonly reads: readonly string[];
}

const lines = readFileSync(new URL("table.txt", import.meta.url), "utf8")
  .split("\n")
  .filter((line) => /^\w/.test(line))
  .map((line) => line.split(/ +/));

export const rows: readonly Row[] = lines
  .filter(([first]) => first !== "stranger")
  .map(([listener = "", ...words]) => {
    const [rule = "", path = "", method = ""] = words.toReversed();
    assert.ok(rules.includes(rule), `${listener} ${words.join(" ")}`);
    return { listener, method, path, rule };
  });

export const portRows: readonly PortRow[] = lines
  .filter(([first]) => first === "stranger")
  .map(([, port = "", number = "", , passwords = "", ...reads]) => ({
    port,
    number,
    passwords,
    reads,
  }));
