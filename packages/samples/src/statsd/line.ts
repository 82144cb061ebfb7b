/**
 * Parses a StatsD line in any of the common dialects:
 *
 * ```text
 * page.views:3|c|@0.1                        sample rate: one in ten was sent
 * request:320|ms:1|c                         two metrics
 * request:320:250|d|#code:200|T1767225600    DogStatsD: two values, tags, Unix seconds
 * request,code=200:320|ms                    Telegraf and InfluxDB
 * request#code=200:320|ms                    Librato
 * request[code=200].time:320|ms              SignalFx
 * request;code=200:320|ms                    Graphite
 * ```
 */

/** A range of byte offsets in the input; `end` is exclusive. */
export interface Span {
  readonly begin: number;
  readonly end: number;
}

/**
 * The location of a list of tags such as `a=1,b=2`, with its separator bytes (here `,` and `=`).
 */
export interface TagList extends Span {
  readonly separator: number;
  readonly equals: number;
}

/** One metric of a StatsD line: the part after the name and colon, such as `320|ms|@0.1`. */
export interface LineMetric {
  /** One value, or several separated by colons. */
  readonly values: Span;
  readonly type: Span;
  rate: Span | undefined;
  time: Span | undefined;
}

/** A parsed StatsD line. Its tags and container id apply to all its metrics. */
export interface Line {
  name: Span;
  /** The rest of the name after SignalFx's tags: `.time` in `request[code=200].time`. */
  nameRest: Span | undefined;
  readonly tags: TagList[];
  container: Span | undefined;
  readonly metrics: LineMetric[];
  /**
   * The first `|` field that is neither known nor of the form `name:value`. It makes the line
   * invalid.
   */
  wrongField: Span | undefined;
}

/** The ASCII codes of the characters that have a meaning in StatsD's syntax. */
export const marks = {
  hash: 0x23,
  comma: 0x2c,
  colon: 0x3a,
  semicolon: 0x3b,
  equals: 0x3d,
  rate: 0x40,
  time: 0x54,
  open: 0x5b,
  close: 0x5d,
  container: 0x63,
  bar: 0x7c,
} as const;

/**
 * A lookup table with 1 for each byte that can end a metric name: the colon, and those that start
 * tags.
 */
const endsName = new Uint8Array(256);
for (const byte of [marks.colon, marks.comma, marks.hash, marks.semicolon, marks.open])
  endsName[byte] = 1;

/**
 * Splits a StatsD line into its parts.
 *
 * @param needsEquals - Whether tags within a name must contain `=`. If so, `Users#show` and
 *   `queue[0]` are plain names.
 * @returns Undefined if the line has no name, or one of its metrics has no type.
 */
// Hot: runs for every StatsD line.
export function parseLine(bytes: Uint8Array, span: Span, needsEquals: boolean): Line | undefined {
  const { begin, end } = span;
  let at = begin;
  while (at < end && endsName[bytes[at] ?? 0] === 0) at++;
  const mark = at;
  at = find(bytes, marks.colon, at, end);
  const line: Line = {
    name: { begin, end: at },
    nameRest: undefined,
    tags: [],
    container: undefined,
    metrics: [],
    wrongField: undefined,
  };
  if (mark < at) readTagsInName(bytes, line, mark, needsEquals);
  if (at === end || (line.name.end === begin && line.nameRest === undefined)) return undefined;
  while (at < end) {
    const bar = find(bytes, marks.bar, at + 1, end);
    const type = wordAt(bytes, bar + 1, end);
    if (type.end === type.begin) return undefined;
    const values = { begin: at + 1, end: bar };
    const metric: LineMetric = { values, type, rate: undefined, time: undefined };
    line.metrics.push(metric);
    at = type.end;
    while (at < end && bytes[at] === marks.bar) at = readField(bytes, at + 1, end, line, metric);
  }
  return line;
}

/** Returns the offset of the first `byte` from `begin` on, or `end` if there is none. */
export function find(bytes: Uint8Array, byte: number, begin: number, end: number): number {
  let at = begin;
  while (at < end && bytes[at] !== byte) at++;
  return at;
}

/** Returns the span from `begin` up to the next `|` or `:`, or to the end of the line. */
function wordAt(bytes: Uint8Array, begin: number, end: number): Span {
  let at = begin;
  while (at < end && bytes[at] !== marks.bar && bytes[at] !== marks.colon) at++;
  return { begin, end: at };
}

/**
 * Parses one `|` field (rate, timestamp, tags or container) into `line` or `metric`, and returns
 * its end offset.
 */
function readField(
  bytes: Uint8Array,
  begin: number,
  lineEnd: number,
  line: Line,
  metric: LineMetric,
): number {
  if (begin === lineEnd || bytes[begin] === marks.bar) return begin;
  const first = bytes[begin];
  if (first === marks.rate) return (metric.rate = wordAt(bytes, begin + 1, lineEnd)).end;
  if (first === marks.time) return (metric.time = wordAt(bytes, begin + 1, lineEnd)).end;
  // Tag lists are long, so the native `indexOf` is faster than a loop. It stops at the next `|`, so
  // the total search time stays linear.
  const bar = bytes.indexOf(marks.bar, begin);
  const end = bar < 0 || bar > lineEnd ? lineEnd : bar;
  if (first === marks.hash) {
    line.tags.push({ begin: begin + 1, end, separator: marks.comma, equals: marks.colon });
    return end;
  }
  // Ignore unknown `name:value` fields, because DogStatsD keeps adding new ones, such as `e:` and
  // `card:`.
  const colon = find(bytes, marks.colon, begin, end);
  if (colon === end) line.wrongField ??= { begin, end };
  else if (first === marks.container && colon === begin + 1)
    line.container = { begin: colon + 1, end };
  return end;
}

/**
 * Moves tags that are embedded in the metric name, as in `request,code=200`, into `line.tags`.
 *
 * @param at - The offset of the first character in the name that can start a tag list.
 */
function readTagsInName(bytes: Uint8Array, line: Line, at: number, needsEquals: boolean): void {
  const { begin, end } = line.name;
  const mark = bytes[at];
  const tagsEnd = mark === marks.open ? find(bytes, marks.close, at, end) : end;
  if (mark === marks.open && tagsEnd === end) return;
  const isGraphite = mark === marks.semicolon;
  if ((needsEquals || isGraphite) && find(bytes, marks.equals, at, tagsEnd) === tagsEnd) return;
  const separator = isGraphite ? marks.semicolon : marks.comma;
  line.tags.push({ begin: at + 1, end: tagsEnd, separator, equals: marks.equals });
  line.name = { begin, end: at };
  if (tagsEnd + 1 < end) line.nameRest = { begin: tagsEnd + 1, end };
}
