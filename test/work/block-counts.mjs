// Counts the work of this process: how often V8 has run each block of code, times the block's
// tokens.
import { readFileSync } from "node:fs";
import { Session } from "node:inspector";

const session = new Session();

/** Call it before the program is loaded. Code from a compile cache would have no counters. */
export function startCounting() {
  session.connect();
  session.post("Profiler.enable");
  session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });
}

/** The work of each function since the last call. Node's own modules have no counters. */
export function takeWork() {
  /** @type {Record<string, number>} */
  const work = {};
  for (const { url, functions } of takeCounters()) {
    if (!url.startsWith("file:") || url.startsWith(new URL(".", import.meta.url).href)) continue;
    const text = readFileSync(new URL(url), "utf8");
    // In a bundle, a comment names the source of what follows.
    const sources = [...text.matchAll(/\/\/ (?:packages|node_modules)\/\S+\n/g)];
    for (const { name, count, begin, end } of piecesOf(functions)) {
      if (count === 0) continue;
      const source = sources.findLast(({ index }) => index < begin)?.[0] ?? url;
      const file = source.replace(/^.*(packages|node_modules)\/|(src|dist)\/|\.\w+\n?$/g, "");
      const key = `${file} ${name || "(anonymous)"}`;
      work[key] = (work[key] ?? 0) + count * tokensIn(text.slice(begin, end));
    }
  }
  return work;
}

/** Reads V8's counters, which sets them to zero. */
export function takeCounters() {
  /** @type {import("node:inspector").Profiler.ScriptCoverage[] | undefined} */
  let scripts;
  session.post("Profiler.takePreciseCoverage", (_error, taken) => (scripts = taken?.result));
  if (scripts === undefined) throw new Error("Cannot read V8's counters");
  return scripts;
}

/**
 * Cuts nested ranges into pieces, each with the count of the innermost range.
 *
 * @param {import("node:inspector").Profiler.FunctionCoverage[]} functions
 */
function* piecesOf(functions) {
  const ranges = functions
    .flatMap((each) => each.ranges.map((range) => ({ ...range, name: each.functionName })))
    .sort((a, b) => a.startOffset - b.startOffset || b.endOffset - a.endOffset);
  /** @type {typeof ranges} */
  const open = [];
  let begin = 0;
  for (const next of [...ranges, { startOffset: Infinity, endOffset: 0, count: 0, name: "" }]) {
    for (let inner; (inner = open.at(-1)); open.pop()) {
      const end = Math.max(begin, Math.min(inner.endOffset, next.startOffset));
      yield { name: inner.name, count: inner.count, begin, end };
      begin = end;
      if (inner.endOffset > next.startOffset) break;
    }
    begin = next.startOffset;
    open.push(next);
  }
}

/** Counts names, literals and operators. Comments and punctuation are free. @param {string} code */
function tokensIn(code) {
  const found = code.match(/\/\/.*|\/\*[^]*?\*\/|"(?:\\.|[^"\\\n])*"|[\w$]+|[-+*/%&|^<>=!?~]+/g);
  return found?.filter((token) => !/^\/[/*]/.test(token)).length ?? 0;
}
