/** A size in SI units, rounded as etcdctl does: `20 kB`, `2.1 GB`. */
export function sizeText(bytes: number): string {
  if (bytes < 10) return `${bytes} B`;
  const power = Math.min(Math.floor(Math.log10(bytes) / 3), 4);
  const value = Math.round((bytes / 1000 ** power) * 10) / 10;
  return `${value.toFixed(value < 10 ? 1 : 0)} ${["B", "kB", "MB", "GB", "TB"][power]}`;
}
