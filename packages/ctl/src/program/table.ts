import { escapeControls } from "@quorate/platform";

/**
 * Lines up rows below a heading:
 *
 * ```text
 * NAME     RULES
 * default  4
 * ```
 *
 * @param rows - Cells with several lines take several lines of the table.
 */
export function formatTable(
  heading: readonly string[],
  rows: ReadonlyArray<readonly string[]>,
): string {
  const lines = [heading.map((cell) => cell.toUpperCase()), ...rows.flatMap(splitRow)];
  const widths = heading.map((_, column) =>
    lines.reduce((width, line) => Math.max(width, [...(line[column] ?? "")].length), 0),
  );
  return lines
    .map((line) => {
      const cells = line.map((cell, column) => {
        return cell + " ".repeat((widths[column] ?? 0) - [...cell].length);
      });
      return `${cells.join("  ").trimEnd()}\n`;
    })
    .join("");
}

function splitRow(row: readonly string[]): ReadonlyArray<readonly string[]> {
  // Control characters are escaped here, not by `Output`, since escaping changes the column widths.
  const cells = row.map((cell) => escapeControls(cell).split(/\r?\n/));
  const height = Math.max(...cells.map(({ length }) => length));
  return Array.from({ length: height }, (_, line) => cells.map((cell) => cell[line] ?? ""));
}
