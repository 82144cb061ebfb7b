import type { Described, Group } from "./command.ts";
import { byFlag, type Settings } from "./setting.ts";

/**
 * The text of `--help` for a program, a group or a command.
 *
 * @param path - As it is typed: `quoratectl rules apply`.
 * @param footer - What holds for the whole program.
 */
export function helpText(path: string, node: Described, footer: string): string {
  const summary = `${node.summary.charAt(0).toUpperCase()}${node.summary.slice(1)}.\n`;
  if ("commands" in node) {
    return [
      summary,
      `Usage: ${path} COMMAND [flags]\n`,
      ...commandLists(node),
      footer,
      `"${path} COMMAND --help" explains a command and shows examples.\n`,
    ].join("\n");
  }
  const { operands, details, examples, flags } = node;
  const [program] = path.split(" ");
  const shown = examples.map(([line, effect]) => `  # ${effect}\n  ${program} ${line}\n`);
  const sections = [
    summary,
    `Usage: ${path}${operands === undefined ? "" : ` ${operands}`} [flags]\n`,
    details !== undefined && `${details}\n`,
    shown.length > 0 && `Examples:\n${shown.join("")}`,
    Object.keys(flags).length > 0 && `Flags:\n${flagsHelp(flags)}`,
    footer,
  ];
  return sections.filter((section) => section !== false).join("\n");
}

/** A list of commands for each heading. The summaries of all lists begin in the same column. */
function commandLists({ commands }: Group): readonly string[] {
  const width = Math.max(...commands.map(({ name }) => name.length));
  const groups = Map.groupBy(commands, ({ heading = "Commands" }) => heading);
  return [...groups].map(([heading, group]) => {
    const rows = group.map(({ name, summary }) => [name.padEnd(width), summary] as const);
    return `${heading}:\n${columns(rows)}`;
  });
}

/** A line for each flag. */
export function flagsHelp(settings: Settings): string {
  return columns(
    [...byFlag(settings)].map(([name, { short, placeholder, help, default: fallback }]) => [
      `${short ? `-${short}, ` : "    "}--${name}${placeholder ? ` ${placeholder}` : ""}`,
      fallback ? `${help} (default ${fallback})` : help,
    ]),
  );
}

/** Lines up names and their descriptions, with at least two spaces between them. */
export function columns(rows: ReadonlyArray<readonly [string, string]>): string {
  const width = Math.max(...rows.map(([first]) => first.length)) + 2;
  return rows.map(([first, second]) => `  ${first.padEnd(width)}${second}\n`).join("");
}
