/**
 * Finds the name that was probably meant: `data_dir`, `dataDir` and `NAME` differ in style only,
 * `nmae` and `data-dri` have typing errors.
 *
 * @returns Undefined if no name is similar.
 */
export function nearestName(typed: string, names: readonly string[]): string | undefined {
  const bare = bareName(typed);
  const [nearest] = names
    .filter((name) => Math.abs(bareName(name).length - bare.length) <= 3)
    .map((name) => ({ name, distance: editDistance(bare, bareName(name)) }))
    .filter(({ name, distance }) => distance <= Math.min(3, Math.ceil(name.length / 4)))
    .sort((a, b) => a.distance - b.distance);
  return nearest?.name;
}

function bareName(name: string): string {
  return name.toLowerCase().replace(/[^a-z0-9]/g, "");
}

/** How many letters to add, remove, replace or swap to turn one text into the other. */
function editDistance(from: string, to: string): number {
  let before: readonly number[] = [];
  let row = Array.from({ length: to.length + 1 }, (_, i) => i);
  for (let i = 0; i < from.length; i += 1) {
    const next = [i + 1];
    for (let j = 0; j < to.length; j += 1) {
      const isSwapped = i > 0 && j > 0 && from[i] === to[j - 1] && from[i - 1] === to[j];
      next.push(
        Math.min(
          (row[j] ?? 0) + (from[i] === to[j] ? 0 : 1),
          (row[j + 1] ?? 0) + 1,
          (next[j] ?? 0) + 1,
          isSwapped ? (before[j - 1] ?? 0) + 1 : Infinity,
        ),
      );
    }
    before = row;
    row = next;
  }
  return row.at(-1) ?? 0;
}
