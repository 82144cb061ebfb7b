/** Formats ascending numbers as ranges, such as `0-7,12`. */
export function formatRanges(ids: readonly number[]): string {
  const ranges: [first: number, last: number][] = [];
  for (const id of ids) {
    const range = ranges.at(-1);
    if (range?.[1] === id - 1) range[1] = id;
    else ranges.push([id, id]);
  }
  return ranges.map(([first, last]) => (first === last ? `${first}` : `${first}-${last}`)).join();
}

/**
 * Parses the output of {@link formatRanges}; undefined for any other text, or an id of `limit` or
 * more.
 */
export function parseRanges(text: string, limit: number): readonly number[] | undefined {
  const ids: number[] = [];
  for (const range of text.split(",")) {
    const match = /^(\d{1,9})(?:-(\d{1,9}))?$/.exec(range);
    const first = Number(match?.[1]);
    const last = Number(match?.[2] ?? first);
    if (!(first > (ids.at(-1) ?? -1) && last >= first && last < limit)) return undefined;
    for (let id = first; id <= last; id += 1) ids.push(id);
  }
  return ids;
}
