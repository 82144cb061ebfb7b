/**
 * Selectors of PromQL, several of them joined by `or`:
 *
 * ```text
 * http_requests_total{code=~"5..", env!="dev"}
 * {__name__=~"node_.+"} or {"http.requests", "service.name"="web"}
 * ```
 */
import { valueOf } from "../filter/tag-filter.ts";
import type { Metric } from "../metric/metric.ts";
import { shorten } from "../problem.ts";
import { RuleTextError } from "../text/rule-text-error.ts";
import { LabelMatcher } from "./label-matcher.ts";

/** The label that holds the name of a metric. */
export const nameLabel = "__name__";

/** Which series a rule is for. */
export class SeriesSelector {
  /** A series must meet all conditions of one of these. */
  readonly alternatives: readonly (readonly LabelMatcher[])[];

  constructor(alternatives: readonly (readonly LabelMatcher[])[]) {
    this.alternatives = alternatives;
  }

  matches({ name, labels }: Pick<Metric, "name" | "labels">): boolean {
    return this.alternatives.some((matchers) =>
      matchers.every((each) =>
        each.matches(each.label === nameLabel ? name : (valueOf(labels, each.label) ?? "")),
      ),
    );
  }

  /** Whether a series matches an alternative that spells out its name, and not just a pattern. */
  matchesByName(metric: Pick<Metric, "name" | "labels">): boolean {
    const naming = this.alternatives.filter((matchers) =>
      matchers.some((each) => each.label === nameLabel && each.literals()),
    );
    return new SeriesSelector(naming).matches(metric);
  }

  /** Whether series of a name can match. */
  admitsName(name: string): boolean {
    return this.alternatives.some((matchers) => admits(matchers, name));
  }

  /** The names of all metrics that can match; undefined if they cannot be listed. */
  names(): readonly string[] | undefined {
    const names = new Set<string>();
    for (const matchers of this.alternatives) {
      const listed = matchers.find((each) => each.label === nameLabel && each.literals());
      if (listed === undefined) return undefined;
      for (const name of listed.literals()?.values ?? [])
        if (admits(matchers, name)) names.add(name);
    }
    return [...names];
  }
}

function admits(matchers: readonly LabelMatcher[], name: string): boolean {
  return matchers.every((each) => each.label !== nameLabel || each.matches(name));
}

/** Compiling a regular expression takes more than linear time. */
const maxSelectorLength = 65_536;

/**
 * Reads one selector, or several with `or` between them. `{}` selects every series.
 *
 * @throws {@link RuleTextError}
 */
export function parseSelector(text: string): SeriesSelector {
  return new SeriesSelector(new SelectorReader(text).read());
}

/** Writes conditions as {@link parseSelector} reads them. */
export function formatSelector(
  matchers: readonly Pick<LabelMatcher, "label" | "operator" | "value">[],
): string {
  const name = matchers.find(
    ({ label, operator, value }) =>
      label === nameLabel && operator === "=" && /^[a-zA-Z_:][\w:]*$/.test(value),
  );
  const others = matchers
    .filter((each) => each !== name)
    .map(({ label, operator, value }) => {
      const isPlain = /^[a-zA-Z_]\w*$/.test(label);
      return `${isPlain ? label : JSON.stringify(label)}${operator}${JSON.stringify(value)}`;
    });
  if (name !== undefined && others.length === 0) return name.value;
  return `${name?.value ?? ""}{${others.join(", ")}}`;
}

const escapes = new Map(
  Object.entries({ a: "\x07", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t", v: "\v" }),
);

class SelectorReader {
  readonly #text: string;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  read(): readonly (readonly LabelMatcher[])[] {
    if (this.#text.length > maxSelectorLength)
      this.#fail(
        `it is longer than ${maxSelectorLength} characters; divide it among several rules`,
      );
    const alternatives = [this.#readSelector()];
    while (this.#take(/or\b/iy) !== "") alternatives.push(this.#readSelector());
    if (this.#at === this.#text.length) return alternatives;
    const next = this.#text[this.#at];
    const pattern = this.#text.trim();
    if (/^[\w:.|()-]*\.[*+][\w:.*+|()-]*$/.test(pattern))
      this.#fail(`a pattern for names is written as {__name__=~"${pattern}"}`);
    if (next === "." || next === "-")
      this.#fail(`a name with "${next}" must be quoted, as in {"http.requests"}`);
    if (next === "*") this.#fail('there are no wildcards; write {__name__=~"http_.*"}');
    return this.#fail('expected only a selector, such as http_requests_total{job="api"}');
  }

  #readSelector(): readonly LabelMatcher[] {
    const name = this.#take(/[a-zA-Z_:][\w:]*/y);
    const matchers = name === "" ? [] : [new LabelMatcher(nameLabel, "=", name)];
    if (this.#take(/\{/y) === "")
      return name === ""
        ? this.#fail('expected a name, or conditions as in {job="api"}')
        : matchers;
    while (this.#take(/\}/y) === "") {
      matchers.push(this.#readMatcher());
      if (this.#take(/,/y) === "" && this.#text[this.#at] !== "}")
        this.#fail('expected "," or "}"');
    }
    return matchers;
  }

  #readMatcher(): LabelMatcher {
    const plain = this.#take(/[a-zA-Z_]\w*/y);
    const label = plain === "" ? this.#readString("the name of a label") : plain;
    const operator = this.#take(/=~|!~|!=|=/y);
    if (operator === "" && plain === "") return new LabelMatcher(nameLabel, "=", label);
    if (operator !== "=" && operator !== "!=" && operator !== "=~" && operator !== "!~")
      return this.#fail(`expected =, !=, =~ or !~ after ${label}`);
    const begin = this.#at;
    const value = this.#readString(`a quoted value, as in ${label}${operator}"value"`);
    try {
      return new LabelMatcher(label, operator, value);
    } catch (error) {
      this.#at = begin;
      return this.#fail(error instanceof Error ? shorten(error.message) : String(error));
    }
  }

  #readString(expected: string): string {
    const quoted = this.#take(/"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|`[^`]*`/y);
    if (quoted === "") this.#fail(`expected ${expected}`);
    const inner = quoted.slice(1, -1);
    if (quoted.startsWith("`")) return inner;
    const escape = /\\(?:x([0-7][\da-fA-F])|u([\da-fA-F]{4})|U(000[\da-fA-F]{5})|(.))/g;
    return inner.replace(escape, (_, x?: string, u?: string, long?: string, other?: string) => {
      if (other === undefined)
        return String.fromCodePoint(Number.parseInt(x ?? u ?? long ?? "", 16));
      if ("\\\"'".includes(other)) return other;
      return escapes.get(other) ?? this.#fail(`\\${other} is no escape; write \\\\${other}`);
    });
  }

  /** Moves over what fits, if anything does, and over the blanks and comments around it. */
  #take(sticky: RegExp): string {
    this.#move(blanks);
    const found = this.#move(sticky);
    this.#move(blanks);
    return found;
  }

  #move(sticky: RegExp): string {
    sticky.lastIndex = this.#at;
    const found = sticky.exec(this.#text)?.[0] ?? "";
    this.#at += found.length;
    return found;
  }

  #fail(problem: string): never {
    throw new RuleTextError(
      "selector",
      shorten(this.#text),
      `at character ${this.#at + 1}, ${problem}`,
    );
  }
}

const blanks = /(?:\s|#.*)*/y;
