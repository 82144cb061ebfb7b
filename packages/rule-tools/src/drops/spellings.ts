/** Writes drops in the configuration language of each sender. */
import { comment } from "../suggest/advice-file.ts";

/** Prometheus, a resource of Prometheus Operator, vmagent, and Grafana Alloy. */
export type Spelling = "prometheus" | "operator" | "vmagent" | "alloy";

/** One step of a relabeling, which drops the metrics whose names match a pattern. */
export interface DropEntry {
  readonly remark: string;
  /** A pattern of RE2 in printable ASCII, without a single quote. */
  readonly pattern: string;
}

const belowUrl =
  "Paste this below the url of a remote write, and reload. Your Prometheus keeps all series.";

/** Tells the user where the output goes, and what becomes of the dropped series. */
export const pasteHints: Readonly<Record<Spelling, string>> = {
  prometheus: belowUrl,
  operator: belowUrl,
  vmagent: "Save this as the file of -remoteWrite.urlRelabelConfig. vmagent keeps no copy.",
  alloy: "Paste this into the endpoint block of prometheus.remote_write. Alloy keeps no copy.",
};

/**
 * The names of the fields, and the indentation that they have below the `url` of a remote write.
 */
export const remoteWriteFields = {
  prometheus: { list: "write_relabel_configs", source: "source_labels", indent: "    " },
  operator: { list: "writeRelabelConfigs", source: "sourceLabels", indent: "      " },
} as const;

/** @param head - The lines of the comment at the start of the output. */
export function spellDrops(
  entries: readonly DropEntry[],
  spelling: Spelling,
  head: readonly string[],
): string {
  if (spelling === "alloy") return alloyComment(head) + entries.map(alloyBlock).join("");
  if (spelling === "vmagent") {
    const list = entries.length === 0 ? "[]\n" : yamlList(entries, "source_labels", "");
    // vmagent reads %{NAME} as an environment variable, even in a comment.
    return (comment(head) + list).replaceAll("%{", "% {");
  }
  const { list, source, indent } = remoteWriteFields[spelling];
  const place = `In your remote write, ${list} must begin in the same column as url.`;
  const key = `${indent}${list}:${entries.length === 0 ? " []" : ""}\n`;
  return comment([...head, place], indent) + key + yamlList(entries, source, `${indent}  `);
}

function yamlList(entries: readonly DropEntry[], source: string, indent: string): string {
  const texts = entries.map(({ remark, pattern }) => {
    const lines = [`- ${source}: [__name__]`, `  regex: '${pattern}'`, "  action: drop"];
    return comment([remark], indent) + indented(lines, indent);
  });
  return texts.join("");
}

/** The indentation inside the `endpoint` block of a component. */
const alloyIndent = "    ";

function alloyBlock({ remark, pattern }: DropEntry): string {
  const lines = [
    "write_relabel_config {",
    '  source_labels = ["__name__"]',
    // For printable ASCII, Alloy's strings have the escapes of JSON.
    `  regex         = ${JSON.stringify(pattern)}`,
    '  action        = "drop"',
    "}",
  ];
  return alloyComment([remark]) + indented(lines, alloyIndent);
}

function alloyComment(lines: readonly string[]): string {
  return comment(lines).replaceAll(/^#/gm, `${alloyIndent}//`);
}

function indented(lines: readonly string[], indent: string): string {
  return lines.map((line) => `${indent}${line}\n`).join("");
}
