/**
 * Series as Prometheus writes them.
 *
 * ```text
 * http_requests                                    a bare name
 * http_requests{service="web", region="eu"}        as in a query
 * {__name__="http_requests", service="web"}        the same
 * {"http.requests", "service.name"="web"}          names in UTF-8 are quoted
 * http_requests{service="web"} 27 1767225600000    a line of /metrics: the rest is ignored
 * ```
 */
import { compareUtf8 } from "@quorate/encoding";
import { valueOf } from "../filter/tag-filter.ts";
import type { Tag } from "../model.ts";
import { MetricError } from "./metric-error.ts";
import { createMetric, sortTags, type IdScheme, type Metric } from "./metric.ts";

/** Ids of Prometheus, with the control tags of M3's coordinator. */
const prometheusScheme: IdScheme = {
  kind: "prometheus",
  nameTag: "__name__",
  namespaceTag: "__m3_namespace__",
  rollupTag: "__rollup__",
  isInternal: (tag) => tag.startsWith("__m3"),
  print: printSeries,
};

/**
 * A metric from the labels that Prometheus sends, the name among them as `__name__`. Empty ones
 * count as absent, as does any but the first of a name.
 *
 * @param given - Kept, not copied, where it is in order.
 */
export function prometheusMetric(given: readonly Tag[]): Metric {
  const labels = isClean(given) ? given : clean(given);
  const name = valueOf(labels, "__name__") ?? "";
  // So that rules made for M3's own ids find series of Prometheus as well.
  const isOther = name === "" || valueOf(labels, "name") !== undefined;
  const tags = isOther ? labels : [...labels, { name: "name", value: name }];
  return createMetric({ scheme: prometheusScheme, name, labels, tags });
}

function isClean(labels: readonly Tag[]): boolean {
  let last = "";
  for (const { name, value } of labels) {
    if (value === "" || compareUtf8(last, name) >= 0) return false;
    last = name;
  }
  return true;
}

function clean(given: readonly Tag[]): readonly Tag[] {
  const labels = new Map<string, Tag>();
  for (const label of given)
    if (label.value !== "" && !labels.has(label.name)) labels.set(label.name, label);
  return sortTags([...labels.values()]);
}

/** @throws {@link MetricError} if it is no series. */
export function parsePrometheusMetric(text: string): Metric {
  return prometheusMetric(new SeriesReader(text).read());
}

const plainName = /^[a-zA-Z_:][a-zA-Z0-9_:]*$/;
const plainLabel = /^[a-zA-Z_][a-zA-Z0-9_]*$/;

function printSeries(name: string, tags: readonly Tag[]): string {
  let kept = name;
  let labels = "";
  for (const tag of tags) {
    if (tag.name === "__name__") kept = tag.value;
    else {
      const label = plainLabel.test(tag.name) ? tag.name : quote(tag.name);
      labels += `${labels === "" ? "" : ","}${label}=${quote(tag.value)}`;
    }
  }
  if (kept === "" || plainName.test(kept)) return labels === "" ? kept : `${kept}{${labels}}`;
  return `{${quote(kept)}${labels === "" ? "" : ","}${labels}}`;
}

function quote(text: string): string {
  if (!special.test(text)) return `"${text}"`;
  return `"${text.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("\n", "\\n")}"`;
}

const special = /[\\"\n]/;

const escapes: Readonly<Record<string, string>> = {
  "\\": "\\",
  '"': '"',
  "'": "'",
  n: "\n",
  t: "\t",
  r: "\r",
};

/** Reads one series from the start of a text to its end. */
class SeriesReader {
  readonly #text: string;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  read(): readonly Tag[] {
    const labels = new Map<string, string>();
    const name = this.#take(/\s*([^\s{}"'`,=]*)\s*/y);
    if (name !== "") labels.set("__name__", name);
    if (this.#peek() === "{") this.#readLabels(labels);
    else if (name === "")
      this.#fail("there is no name", 'write as in "http_requests{job=\\"api\\"}"');
    // A label with an empty value counts as absent.
    if (name === "" && [...labels.values()].every((value) => value === ""))
      this.#fail("the series has no name", 'write as in {job="api"}');
    // Value, timestamp and exemplar of a line of /metrics.
    this.#take(/\s*([-+]?(?:\d|\.\d|NaN|Inf)\S*(?:\s+-?\d+)?(?:\s+#.*)?)?\s*/y);
    if (this.#at < this.#text.length)
      this.#fail(
        `"${this.#peek()}" is not expected here`,
        "write one series a line, and quote values",
      );
    return Array.from(labels, ([label, value]) => ({ name: label, value }));
  }

  #readLabels(labels: Map<string, string>): void {
    this.#at++;
    while (this.#take(/\s*(\})?/y) === "") {
      const begin = this.#at;
      const label = this.#readName();
      const sign = this.#take(/\s*(=~|!~|!=|=)?\s*/y);
      if (sign === "" && this.#text[begin] === '"') this.#set(labels, "__name__", label, begin);
      else if (sign === "=") this.#set(labels, label, this.#readQuoted(), begin);
      else if (sign === "") this.#fail(`label "${label}" has no value`, `write ${label}="value"`);
      else
        this.#fail(
          `"${sign}" belongs in a query`,
          `write ${label}="value": a series has one value`,
          begin,
        );
      if (this.#take(/\s*(,)?\s*/y) === "" && this.#peek() !== "}")
        this.#fail(`"," or "}" is missing`, 'write as in {job="api",code="200"}');
    }
  }

  #readName(): string {
    if (this.#peek() === '"') return this.#readQuoted();
    const name = this.#take(/([^\s{}"'`,=!~]*)/y);
    if (name === "") this.#fail("the name of a label is missing", 'write as in {job="api"}');
    return name;
  }

  #readQuoted(): string {
    const quotation = this.#peek();
    const begin = this.#at;
    if (quotation !== '"' && quotation !== "'" && quotation !== "`")
      this.#fail("the value is not quoted", 'write as in {job="api"}');
    const parts: string[] = [];
    for (let at = begin + 1; ;) {
      const plain = quotation === "`" ? /[^`]*/y : quotation === "'" ? /[^'\\]*/y : /[^"\\]*/y;
      this.#at = at;
      parts.push(this.#takeAll(plain));
      if (this.#at >= this.#text.length) {
        this.#fail("the quotation is not closed", `write ${quotation} behind it`, begin);
      }
      if (this.#peek() === quotation) break;
      const escaped = escapes[this.#text[this.#at + 1] ?? ""];
      if (escaped === undefined) this.#fail("no such escape", 'write "\\\\" for a backslash');
      parts.push(escaped);
      at = this.#at + 2;
    }
    this.#at++;
    return parts.join("");
  }

  #set(labels: Map<string, string>, label: string, value: string, begin: number): void {
    if (labels.has(label)) {
      const what = label === "__name__" ? "the name" : `label "${label}"`;
      this.#fail(`${what} is there twice`, "leave one of them out", begin);
    }
    labels.set(label, value);
  }

  #peek(): string {
    return this.#text[this.#at] ?? "";
  }

  /** Moves over what fits, which may be nothing, and returns its first group. */
  #take(sticky: RegExp): string {
    sticky.lastIndex = this.#at;
    const found = sticky.exec(this.#text);
    this.#at += found?.[0].length ?? 0;
    return found?.[1] ?? "";
  }

  #takeAll(sticky: RegExp): string {
    sticky.lastIndex = this.#at;
    const found = sticky.exec(this.#text)?.[0] ?? "";
    this.#at += found.length;
    return found;
  }

  #fail(problem: string, remedy: string, position = this.#at): never {
    throw new MetricError(this.#text, position, problem, remedy);
  }
}
