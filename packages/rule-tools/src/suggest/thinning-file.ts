/** Writes the thinning rule into a file of rules, and keeps it up to date there. */
import { formatRules, parseRules } from "@quorate/rules";
import { isMap, isScalar, isSeq, Lexer, parseAllDocuments } from "yaml";
import { comment } from "./advice-file.ts";
import type { Change } from "./revisions.ts";
import type { ThinningPlan } from "./thinning.ts";

const shownReaders = 3;
/** Marks the rule as `suggest`'s own. */
const ownMark = /^\s*# Saves \d+ samples a minute/;
/** Marks an exception as `suggest`'s own. */
const readerComment = /^\s*# (?:Needed by |and by \d+ more\.$)/;

/** The key `thinning` with the proposed rule; empty if none is proposed. */
export function formatThinning(plan: ThinningPlan): string {
  return plan.isProposed ? `\nthinning:\n${itemText(plan, "  ")}` : "";
}

/** Says what becomes of the samples, and which reader keeps the most, as sentences. */
export function describeThinning(plan: ThinningPlan): readonly string[] {
  const { samples, isProposed, savedSamples, exceptions } = plan;
  if (samples === undefined) return [];
  const thinned = isProposed ? ` Thinning saves ${savedSamples} of them.` : "";
  const [costliest] = exceptions;
  return [
    `${samples.before} samples a minute become ${samples.after}.${thinned}`,
    ...(costliest === undefined || costliest.samples === 0
      ? []
      : [
          `Readers keep some series from being thinned. The costliest are those of ${costliest.selector}, ` +
            `with ${costliest.samples} samples a minute: ${costliest.readers[0]}.`,
        ]),
  ];
}

function itemText(plan: ThinningPlan, indent: string): string {
  const { rule, savedSamples, exceptions } = plan;
  const bare = { ...rule, thinning: { ...rule.thinning, except: [] } };
  const fields = formatRules({ thinningRules: [bare] }).replace(/^thinning:\n/, "");
  const listed = exceptions.map(({ selector, readers }) => {
    const more = readers.length - shownReaders;
    const lines = [
      ...readers.slice(0, shownReaders).map((each) => `Needed by ${each}`),
      ...(more > 0 ? [`and by ${more} more.`] : []),
    ];
    const text = /^[a-z]\w*_\w*$/.test(selector) ? selector : JSON.stringify(selector);
    return `${comment(lines, "      ")}      - ${text}\n`;
  });
  const saving = `Saves ${savedSamples} samples a minute. Alerts may see a change up to one interval later.`;
  const except = listed.length === 0 ? "" : `    except:\n${listed.join("")}`;
  return (comment([saving], "  ") + fields + except).replaceAll(/^ {2}/gm, indent);
}

/** The next version of a file, as far as its thinning rule goes. */
export interface RevisedThinning {
  readonly text: string;
  readonly changes: readonly Change[];
}

/**
 * Adds the proposed rule to a valid file, or brings the exceptions of `suggest`'s own rule up to
 * date. That rule stays although it seems to save nothing: the series may be read behind it.
 */
export function reviseThinning(text: string, plan: ThinningPlan): RevisedThinning {
  const [present] = parseRules(text).flatMap(({ thinningRules = [] }) => thinningRules);
  if (present === undefined) return withThinning(text, plan);
  const place = ownPlace(text);
  if (place === undefined) return { text, changes: [] };
  const { name, filter, thinning } = present;
  const { except } = thinning;
  const { start, end, indent, written } = place;
  const missing = plan.exceptions.filter(({ selector }) => !except.includes(selector));
  const needless = except.filter(
    (each) => !plan.rule.thinning.except.includes(each) && !written.includes(each),
  );
  if (missing.length === 0 && needless.length === 0) return { text, changes: [] };

  const notes = [...new Lexer().lex(text.slice(start, end))]
    .filter((token) => token.startsWith("#") && !ownMark.test(token) && !readerComment.test(token))
    .map((note) => `${indent}${note}\n`);
  const exceptions = [
    ...plan.exceptions.filter(({ selector }) => !written.includes(selector)),
    ...written.map((selector) => ({ selector, readers: [], samples: 0 })),
  ];
  const item = itemText({ ...plan, exceptions, rule: { ...plan.rule, name, filter } }, indent);
  const reasons = [
    ...missing.map(({ readers }) => readers[0]),
    ...(needless.length > 0 ? [`no reader needs all samples of ${needless.join(", ")}`] : []),
  ];
  const cost = missing.reduce((total, { samples }) => total + samples, 0);
  const change: Change = {
    action: missing.length > 0 ? "loosen" : "tighten",
    name,
    reason: reasons.join("; "),
    ...(cost > 0 && { savedSamples: -cost }),
  };
  return {
    text: text.slice(0, start) + notes.join("") + item + text.slice(end),
    changes: [change],
  };
}

function withThinning(text: string, plan: ThinningPlan): RevisedThinning {
  const documents = parseAllDocuments(text);
  // JSON has no place for the comment, and `thinning: []` says that the user wants none.
  const isClosed = documents.some(
    ({ contents }) => isMap(contents) && (contents.flow === true || contents.has("thinning")),
  );
  if (!plan.isProposed || isClosed) return { text, changes: [] };
  const { rule, savedSamples } = plan;
  const reason = "the scrapes are more frequent than its readers need";
  const isAppended = documents.at(-1)?.has("namespace") !== true;
  const added = `${isAppended ? "" : "---"}${formatThinning(plan)}`;
  return {
    text: `${text.trimEnd()}\n${added}`,
    changes: [{ action: "add", name: rule.name, reason, savedSamples }],
  };
}

/** The interval of the file's thinning rule, if {@link reviseThinning} looks after that rule. */
export function ownThinningMillis(text: string): number | undefined {
  const [present] = parseRules(text).flatMap(({ thinningRules = [] }) => thinningRules);
  return ownPlace(text) && present?.thinning.intervalMillis;
}

/** The whole lines of `suggest`'s own thinning rule, with the comments above it. */
interface Place {
  readonly start: number;
  readonly end: number;
  readonly indent: string;
  /** The exceptions that people have added. */
  readonly written: readonly string[];
}

function ownPlace(text: string): Place | undefined {
  for (const { contents } of parseAllDocuments(text)) {
    if (!isMap(contents)) continue;
    const pair = contents.items.find(({ key }) => isScalar(key) && key.value === "thinning");
    if (pair === undefined || !isSeq(pair.value) || pair.value.flow === true) continue;
    const [first] = pair.value.items;
    if (!isMap(first)) continue;
    const start = text.indexOf("\n", pair.key.range[1]) + 1;
    const [body, last] = first.range;
    const above = text.slice(start, body).split("\n");
    if (!above.some((line) => ownMark.test(line))) continue;
    const end = text.indexOf("\n", last - 1) + 1 || text.length;
    const listed = first.get("except", true);
    const written = (isSeq(listed) ? listed.items : [listed]).filter(isScalar).flatMap((each) => {
      const previous = text.slice(start, each.range?.[0]).split("\n").at(-2) ?? "";
      return readerComment.test(previous) ? [] : String(each.value).trim();
    });
    return { start, end, written, indent: /^ */.exec(above.at(-1) ?? "")?.[0] ?? "" };
  }
  return undefined;
}
