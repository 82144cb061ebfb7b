/**
 * Walks an expression from the inside out, estimates how far each part can be off at the time of
 * asking, and notes the faults: the places where that error would change what an alert does.
 */
import { formatMillis } from "@quorate/rules";
import { childrenOf, type Syntax, type SyntaxNode } from "../expressions/syntax.ts";
import { durationOf, type Duration, type Use } from "../expressions/uses.ts";
import {
  differInAge,
  errorOf,
  type Estimate,
  haveSameBiases,
  mixed,
  numberOf,
  product,
  scaled,
  timingKeyOf,
} from "./estimate.ts";
import {
  isExtrapolating,
  lagOf,
  shortestRange,
  type Stream,
  uncountedMillis,
} from "./result-age.ts";

/** One way in which the delay of results changes what an expression says. */
export interface Fault {
  readonly reason: string;
  readonly streams: readonly Stream[];
  /** The range from which on the fault is gone; absent if no range mends it. */
  readonly rangeMillis?: number;
  /**
   * How long the fault lasts after a change of the inputs; absent if it lasts on steady traffic.
   */
  readonly lastsMillis?: number;
}

/** What an evaluation needs to know beside the expression. */
export interface Surroundings {
  readonly syntax: Syntax;
  /** The selectors of the expression, by their position in it. */
  readonly uses: ReadonlyMap<number, Use>;
  readonly isAlert: boolean;
  readonly scrapeIntervalMillis: number;
  readonly streamsOf: (use: Use) => readonly Stream[];
  /** The estimates of the recording rules that write what a selector reads. */
  readonly recordedOf: (use: Use) => readonly Estimate[];
  readonly millisOf: (duration: Duration) => number;
  readonly faults: Fault[];
}

/** The relative error that a value may have on steady traffic. */
const steadyTolerance = 0.05;
/** The relative error that a short burst, or an age at its threshold, may have. */
const peakTolerance = 0.1;
const lookbackMillis = 300_000;
const comparisons = /^(?:[=!]=|[<>]=?)$/;
/** Functions that give the same value if all their series are off by one factor. */
const scaleFree =
  /^(?:absent.*|present_over_time|sgn|histogram_(?:quantiles?|fraction|avg|std...)|count|group)$/;
/** Functions and aggregations that commute with a factor and an added constant, or nearly so. */
const transparent =
  /^(?:(?:min|max|avg|last|quantile)(?:_over_time)?|topk|bottomk|sort.*|label_.*|clamp.*|scalar|vector|abs|round|ceil|floor)$/;

export class Evaluation {
  readonly #around: Surroundings;

  constructor(around: Surroundings) {
    this.#around = around;
  }

  /** @param offsetMillis - How far in the past the node is evaluated. */
  visit(node: SyntaxNode | undefined, offsetMillis: number): Estimate {
    const { syntax } = this.#around;
    const children = childrenOf(node);
    switch (node?.name) {
      case "VectorSelector":
        return this.#select(node, this.#shifted(node, offsetMillis));
      case "MatrixSelector":
      case "SubqueryExpr":
        return this.visit(children[0], this.#shifted(node, offsetMillis));
      case "AggregateExpr":
      case "FunctionCall":
        return this.#call(node, offsetMillis);
      case "BinaryExpr":
        return this.#binary(node, offsetMillis);
      case "UnaryExpr":
        return scaled(
          this.visit(children[1], offsetMillis),
          syntax.textOf(children[0]) === "-" ? -1 : 1,
        );
      case "PromQL":
      case "ParenExpr":
        return this.visit(children[0], offsetMillis);
      default: {
        const text = syntax.textOf(node);
        const millis = durationOf(text);
        return numberOf(typeof millis === "number" ? millis / 1000 : Number(text));
      }
    }
  }

  /** Notes the faults of a value that is stored or shown, and not compared with a threshold. */
  checkValue(value: Estimate): void {
    // In `1 - a / b`, a small error of the quotient is a large error of the value.
    const isDifference = value.core === "ratio" && value.added !== 0;
    this.#checkBiases(value, isDifference ? Infinity : 1);
    if (isDifference && value.isSkewed) this.#noteSkew(value, value.spanMillis);
  }

  #shifted(node: SyntaxNode, offsetMillis: number): number {
    const modifiers = this.#around.syntax.modifiersOf(node) ?? "";
    if (/@\s*\d/.test(modifiers)) return Infinity;
    const [, sign, text = "0"] = /offset\s*([+-]?)\s*([^\s@]+)/i.exec(modifiers) ?? [];
    const millis = durationOf(text);
    return offsetMillis + (typeof millis === "number" ? millis : 0) * (sign === "-" ? -1 : 1);
  }

  #select(node: SyntaxNode, offsetMillis: number): Estimate {
    const use = this.#around.uses.get(node.from);
    if (use === undefined) return numberOf(NaN);
    const recorded = this.#around.recordedOf(use);
    if (recorded.length > 0) return (recorded.length === 1 && recorded[0]) || mixed(recorded);
    const streams = this.#around.streamsOf(use);
    const ageMillis = streams.reduce(
      (most, each) => Math.max(most, each.intervalMillis + lagOf(each, offsetMillis)),
      0,
    );
    if (ageMillis > lookbackMillis && use.reading.range === undefined) {
      const reason = `${use.text} can be empty: its newest result is up to ${formatMillis(ageMillis)} old, and Prometheus looks back only 5m`;
      this.#around.faults.push({ reason, streams });
    }
    return { ...numberOf(0), core: "series", streams, ageMillis };
  }

  #call(node: SyntaxNode, offsetMillis: number): Estimate {
    const name = this.#around.syntax.textOf(node.firstChild).toLowerCase();
    if (name === "time") return { ...numberOf(0), core: "clock" };
    const all = childrenOf(node.getChild("FunctionCallBody")).map(withoutParentheses);
    const parts = all.map((each) =>
      /^(?:Matrix|Subquery)/.test(each.name)
        ? this.#overRange(name, each, offsetMillis)
        : this.visit(each, offsetMillis),
    );
    const series = parts.filter(({ core }) => core !== "number");
    if (name === "vector" && parts[0] !== undefined) return parts[0];
    if (scaleFree.test(name) || name === "timestamp")
      return { ...mixed(parts), biases: new Map(), core: "series", isSkewed: false };
    const [only, other] = series;
    if (only !== undefined && other === undefined && transparent.test(name)) return only;
    if (only !== undefined && only.added !== 0) this.checkValue(only);
    return { ...mixed(parts), factor: name === "sum" ? (only?.factor ?? 1) : 1 };
  }

  #overRange(name: string, node: SyntaxNode, offsetMillis: number): Estimate {
    const { syntax, uses, faults, millisOf, recordedOf } = this.#around;
    const [inner, range] = childrenOf(node);
    const part = this.visit(node, offsetMillis);
    const rangeMillis = Math.max(1, millisOf(durationOf(syntax.textOf(range))));
    const spanned = { ...part, spanMillis: part.spanMillis + rangeMillis };
    const use = node.name === "MatrixSelector" ? uses.get(inner?.from ?? -1) : undefined;
    const intervalMillis = part.streams.reduce(
      (most, each) => Math.max(most, each.intervalMillis),
      0,
    );
    if (intervalMillis === 0) return spanned;
    const lagMillis = Math.max(0, part.ageMillis - intervalMillis);
    const text = `${name}(${use?.text ?? "…"}[${formatMillis(rangeMillis)}])`;
    // A subquery or a recording rule has a value at every step, but repeats the newest result.
    const isRepeated = use === undefined || recordedOf(use).length > 0;
    const neededMillis = shortestRange(name, intervalMillis, lagMillis);
    if (!isRepeated && rangeMillis < neededMillis) {
      const reason = `${text} can find too few results, since the newest is up to ${formatMillis(part.ageMillis)} old`;
      faults.push({ reason, streams: part.streams, rangeMillis: neededMillis });
    }
    const repeatedMillis = isExtrapolating(name) ? part.ageMillis : 0;
    const bias = {
      text,
      rangeMillis,
      uncountedMillis: isRepeated
        ? repeatedMillis
        : uncountedMillis(name, intervalMillis, lagMillis),
      intervalMillis: isExtrapolating(name) && !isRepeated ? intervalMillis : 0,
      power: 1,
    };
    if (bias.uncountedMillis === 0 && bias.intervalMillis === 0) return spanned;
    const key = [timingKeyOf(part.streams), rangeMillis, bias.uncountedMillis].join("/");
    return { ...spanned, biases: new Map([...part.biases, [key, bias]]) };
  }

  #binary(node: SyntaxNode, offsetMillis: number): Estimate {
    const children = childrenOf(node);
    const operator = this.#around.syntax.textOf(children[1]).toLowerCase();
    const left = this.visit(children[0], offsetMillis);
    const right = this.visit(children.at(-1), offsetMillis);
    const both = mixed([left, right]);
    const { streams, ageMillis, spanMillis } = both;
    if (operator === "*" || operator === "/")
      return product(left, right, operator === "*" ? 1 : -1);
    if (operator === "+") return this.#add(left, right);
    if (operator === "-") return this.#add(left, scaled(right, -1));
    if (operator === "unless" && differInAge(left, right)) this.#noteSkew(both, 0);
    if (operator === "and" || operator === "unless")
      return { ...left, streams, ageMillis, spanMillis };
    if (operator === "or") return right.core === "number" ? left : both;
    if (!comparisons.test(operator)) return both;
    this.#compare(left, right);
    const isValueKept = !this.#around.isAlert && node.getChild("BoolModifier") === null;
    const kept = left.core === "number" ? right : left;
    return isValueKept
      ? { ...kept, streams, ageMillis, spanMillis }
      : { ...numberOf(0), core: "series", streams, ageMillis, spanMillis };
  }

  #add(left: Estimate, right: Estimate): Estimate {
    const added = left.added + right.added;
    if (right.core === "number") return { ...left, added };
    if (left.core === "number") return { ...right, added };
    const both = { ...mixed([left, right]), added, factor: Math.abs(left.factor) };
    if (both.core === "clock") return both.ageMillis > 0 ? { ...both, core: "age" } : both;
    if (both.core === "age" || left.factor * right.factor > 0) return both;
    // The sides of a difference may be nearly equal, so any error of one side alone is too much.
    if (!haveSameBiases(left, right)) this.#checkBiases(product(left, right, -1), Infinity);
    if (differInAge(left, right) || both.isSkewed) this.#noteSkew(both, both.spanMillis);
    return both;
  }

  #compare(left: Estimate, right: Estimate): void {
    const { core } = mixed([left, right]);
    if (core === "number") return;
    if (core === "clock" || core === "age")
      return this.#checkAge(this.#add(left, scaled(right, -1)));
    const isThreshold = left.core === "number" || right.core === "number";
    // `a > b` says the same as `a / b > 1`.
    const value = isThreshold ? (left.core === "number" ? right : left) : product(left, right, -1);
    const limit = isThreshold ? (left.core === "number" ? left : right).added : 1;
    const threshold = (limit - value.added) / value.factor;
    if (threshold === 0) return;
    // A ratio is often 1 when all is well, so an error counts against the threshold's distance from 1.
    const isFromOne = value.core === "ratio" || value.added !== 0;
    const gain = isFromOne ? Math.max(1, Math.abs(threshold / (1 - threshold)) || 1) : 1;
    this.#checkBiases(value, gain);
    if (value.isSkewed && gain > 2) this.#noteSkew(value, value.spanMillis);
  }

  #checkAge({ core, streams, ageMillis, factor, added }: Estimate): void {
    const thresholdMillis = Math.abs((1000 * added) / factor) || 0;
    if (core !== "age" || ageMillis <= peakTolerance * thresholdMillis) return;
    const against =
      thresholdMillis > 0 ? `, against a threshold of ${thresholdMillis / 1000}s` : "";
    const reason = `the age that it takes from time() can be ${formatMillis(ageMillis)} too high${against}`;
    this.#around.faults.push({ reason, streams });
  }

  /** @param gain - How many times a relative error of the core counts in the outcome. */
  #checkBiases(value: Estimate, gain: number): void {
    const { faults, scrapeIntervalMillis } = this.#around;
    const { streams } = value;
    const tolerance = steadyTolerance / gain;
    const biases = [...value.biases.values()];
    const short = biases.filter((each) => each.uncountedMillis > 0);
    for (const bias of errorOf(value) > tolerance ? short : []) {
      const percent = Math.min(100, Math.ceil((100 * bias.uncountedMillis) / bias.rangeMillis));
      const rangeMillis = bias.uncountedMillis * short.length * (1 + 1 / tolerance);
      faults.push({
        reason: `${bias.text} can be ${percent} % too low, since its newest results are still to come`,
        streams,
        ...(gain <= 2 && { rangeMillis }),
      });
    }
    // A burst inside the range is scaled by range / (range - interval), for results as for scrapes.
    for (const { text, rangeMillis, intervalMillis } of biases) {
      const excess = (intervalMillis - scrapeIntervalMillis) / (rangeMillis - intervalMillis);
      if (excess <= peakTolerance || rangeMillis <= intervalMillis) continue;
      faults.push({
        reason: `${text} makes a short burst ${Math.round(100 * excess)} % higher, with a result every ${formatMillis(intervalMillis)}`,
        streams,
        rangeMillis: intervalMillis + (intervalMillis - scrapeIntervalMillis) / peakTolerance,
      });
    }
  }

  #noteSkew({ streams, ageMillis }: Estimate, spanMillis: number): void {
    const lastsMillis = spanMillis + ageMillis;
    const metrics = [...new Set(streams.map(({ metric }) => metric).filter(Boolean))];
    const reason =
      `it sets results of ${metrics.slice(0, 3).join(", ")} against series of another age, so it is wrong for ` +
      `up to ${formatMillis(lastsMillis)} after each change: aggregate both sides with one interval`;
    this.#around.faults.push({ reason, streams, lastsMillis });
  }
}

function withoutParentheses(node: SyntaxNode): SyntaxNode {
  const [inner] = node.name === "ParenExpr" ? childrenOf(node) : [];
  return inner === undefined ? node : withoutParentheses(inner);
}
