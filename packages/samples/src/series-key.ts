import { compareUtf8 } from "@quorate/encoding";
import type { Tag } from "@quorate/rules";
import { encodeLabels, type SeriesKey } from "./labels.ts";

/** Returns the total size of the labels' names and values, in UTF-8 bytes. */
export function sizeOf(labels: readonly Tag[]): number {
  let size = 0;
  for (const { name, value } of labels) size += Buffer.byteLength(name) + Buffer.byteLength(value);
  return size;
}

/** Returns the metric name (`__name__`) among the labels; empty if there is none. */
export function nameOf(labels: readonly Tag[]): string {
  return labels.find(({ name }) => name === "__name__")?.value ?? "";
}

/** Returns the error message for a series whose labels are not valid UTF-8. */
export function notText(labels: readonly Tag[]): string {
  return `Series "${shorten(nameOf(labels))}" has labels that are not UTF-8`;
}

/** Sorts and validates labels, and returns their series key or the reason they are invalid. */
export function seriesKey(
  labels: readonly Tag[],
): { readonly key: SeriesKey } | { readonly problem: string } {
  const sorted = labels
    .filter(({ value }) => value !== "")
    .toSorted((a, b) => compareUtf8(a.name, b.name));
  let before = "";
  let hasName = false;
  for (const { name } of sorted) {
    if (name === "") return { problem: `${print(sorted)} has a label without a name` };
    if (name === before) return { problem: `${print(sorted)} has label "${shorten(name)}" twice` };
    if (name === "__name__") hasName = true;
    before = name;
  }
  if (!hasName) return { problem: `${print(sorted)} has no name, expected a label "__name__"` };
  return { key: encodeLabels(sorted) };
}

function print(labels: readonly Tag[]): string {
  let text = "";
  for (const { name, value } of labels) {
    if (text.length > 200) break;
    text += `${text === "" ? "" : ","}${shorten(name)}=${JSON.stringify(shorten(value))}`;
  }
  return `Series {${shorten(text)}}`;
}

function shorten(text: string): string {
  return text.length > 200 ? `${text.slice(0, 200)}…` : text;
}
