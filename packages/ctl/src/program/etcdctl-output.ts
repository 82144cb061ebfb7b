/** Results in the forms that scripts know from etcdctl. */
import { messageFields } from "@quorate/api";
import type { Header } from "@quorate/client";
import type { Context } from "./context.ts";
import type { Output } from "./output.ts";
import { formatTable } from "./table.ts";

/**
 * Converts a protobuf message into the JSON that Go writes: field names from the .proto file, bytes
 * in base64, and no fields that are zero or empty.
 *
 * @param type - The message's name, such as `RangeResponse`.
 */
export function wireForm(type: string, message: object): Record<string, unknown> {
  const form: Record<string, unknown> = {};
  const values = new Map<string, unknown>();
  for (const [name, value] of Object.entries(message)) values.set(name.toLowerCase(), value);
  for (const { name, type: kind } of messageFields[type] ?? []) {
    const value = values.get(name.replaceAll("_", "").toLowerCase());
    const isList = Array.isArray(value) || value instanceof Uint8Array;
    if (!value || (isList && value.length === 0)) continue;
    const convert = (item: unknown): unknown => {
      if (item instanceof Uint8Array) return Buffer.from(item).toString("base64");
      const isMessage = typeof kind === "object" && "message" in kind;
      return isMessage ? wireForm(kind.message, Object(item)) : item;
    };
    form[name] = Array.isArray(value) ? value.map(convert) : convert(value);
  }
  return form;
}

/** JSON on one line, in which 64-bit integers are numbers with all their digits. */
export function jsonLine(value: unknown): string {
  if (typeof value === "bigint") return String(value);
  if (Array.isArray(value)) return `[${value.map(jsonLine).join(",")}]`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  const entries = Object.entries(value).filter(([, each]) => each !== undefined);
  return `{${entries.map(([name, each]) => `${JSON.stringify(name)}:${jsonLine(each)}`).join(",")}}`;
}

/**
 * Prints `value` as JSON or YAML, or else `lines`. Lines of bytes are written unchanged to a pipe.
 */
export async function printResult(
  output: Output,
  value: unknown,
  lines: ReadonlyArray<string | Uint8Array>,
): Promise<void> {
  if (output.format === "json") output.write(`${jsonLine(value)}\n`);
  else if (output.format === "yaml") await output.print(value, () => "");
  else output.writeData(lines.flatMap((line) => [line, "\n"]));
}

/** Prints rows as a table on a terminal, and otherwise as etcdctl's comma-separated lines. */
export async function printRows(
  { output, globals }: Context,
  value: unknown,
  heading: readonly string[],
  rows: ReadonlyArray<readonly string[]>,
): Promise<void> {
  const format = globals.output ?? (output.isTerminal ? "table" : "simple");
  if (format === "table") return output.write(formatTable(heading, rows));
  await printResult(
    output,
    value,
    rows.map((row) => row.join(", ")),
  );
}

/** The lines with which `-w fields` begins. */
export function headerFields(header: Header | undefined): string[] {
  return [
    `"ClusterID" : ${header?.clusterId ?? 0}`,
    `"MemberID" : ${header?.memberId ?? 0}`,
    `"Revision" : ${header?.revision ?? 0}`,
    `"RaftTerm" : ${header?.raftTerm ?? 0}`,
  ];
}
