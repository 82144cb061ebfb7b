import { FingerprintSet } from "@quorate/encoding";

const maxSeries = 200_000;
const maxBytes = 160 * 1024 * 1024;
const maxLineLength = 1024 * 1024;

/**
 * Merges the responses to `/arrivals` of several processes into one list that has each series once.
 */
export class ArrivalList {
  /** The text of the list. Chunks are only ever appended, and each ends with a line. */
  readonly chunks: Uint8Array[] = [];
  /** The label names of each metric. */
  readonly labels: Map<string, Set<string>> = new Map();
  /** The number of series. */
  count = 0;
  /** Why series are missing. */
  problem: string | undefined;
  readonly #seen = new FingerprintSet();
  #sizeBytes = 0;

  /** Adds the lines of one response, until it ends or the list is full. */
  async read(text: AsyncIterable<string>): Promise<void> {
    let rest = "";
    /** The last `# STATED` line of this response, which applies to the series after it. */
    let stated = "# STATED";
    for await (const piece of text) {
      const lines = (rest + piece).split("\n");
      rest = lines.pop() ?? "";
      // Chunks of different responses alternate, so each repeats the type that is stated for it.
      const kept = [stated];
      let isNew = false;
      for (const line of lines) {
        if (line.startsWith("# STATED")) kept.push((stated = line));
        else if (line.startsWith("# CUT ")) this.problem ??= line.slice(6);
        else if (this.#add(line)) isNew = kept.push(line) > 0;
      }
      if (isNew) {
        const chunk = Buffer.from(`${kept.join("\n")}\n`);
        this.chunks.push(chunk);
        this.#sizeBytes += chunk.length;
      }
      if (this.count < maxSeries && this.#sizeBytes < maxBytes && rest.length < maxLineLength)
        continue;
      this.problem = `These are only the first ${this.count} series; quoratectl rules suggest takes all`;
      return;
    }
  }

  /** Notes a series or a `# TYPE` line. @returns Whether it is new. */
  #add(line: string): boolean {
    const isSeries = /^[^#]/.test(line);
    if (!isSeries && !line.startsWith("# TYPE ")) return false;
    if (!this.#seen.begin().text(line).add()) return false;
    if (!isSeries) return true;
    this.count += 1;
    const [name] = /^[\w:]+/.exec(line) ?? [];
    if (name === undefined) return true;
    let labels = this.labels.get(name);
    if (labels === undefined) this.labels.set(copyOf(name), (labels = new Set()));
    for (const [, label = ""] of line.matchAll(/[{,](\w+)="/g))
      if (!labels.has(label)) labels.add(copyOf(label));
    return true;
  }
}

/** Copies a string, because a slice would keep its whole response in memory. */
function copyOf(text: string): string {
  return Buffer.from(text).toString();
}
