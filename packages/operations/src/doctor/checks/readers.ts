import type { Conflict } from "../../advice/conflicts.ts";
import { describeLoss, readerNames } from "../../rules/broken-readers.ts";
import { shellWord } from "../../text/untrusted.ts";
import type { Facts } from "../facts/gather.ts";
import { type Finding, findingIfAny, step } from "../finding.ts";
import { firstOf, roughDuration } from "../wording.ts";

/** A weekly timer keeps readers younger than this. */
const oldMillis = 8 * 86_400_000;
/** A wide rule can have hundreds of conflicts. Those beyond this number share one finding. */
const findingsMax = 20;
const storeScrapeInterval = step(
  "Or, if your scrape interval is not 15s, store it:",
  "quoratectl rules readers refresh --scrape-interval DURATION",
);

/** Findings about dashboards, alerts and queries that need what a rule removes or drops. */
export function checkReaders({ readers, nowMillis }: Facts): readonly Finding[] {
  if (readers === undefined || "error" in readers) return [];
  const old = readers.sources
    .filter(({ readMillis }) => readMillis > 0 && nowMillis - readMillis > oldMillis)
    .map(({ name, readMillis }) => `${name} was read ${roughDuration(nowMillis - readMillis)} ago`);
  const conflicts = readers.conflicts.toSorted((a, b) => b.alerts.length - a.alerts.length);
  const rest = conflicts.slice(findingsMax);
  return [
    ...conflicts.slice(0, findingsMax).map(toFinding),
    ...findingIfAny(rest.map(describeLoss), {
      code: "rule-breaks-reader",
      severity: rest.every(({ loss }) => loss === "series") ? "notice" : "warning",
      summary: "Known readers need what rules take from further metrics.",
      steps: [step("See the change for all rules:", "quoratectl rules mend NAMESPACE --dry-run")],
    }),
    ...findingIfAny(readers.thinned, {
      code: "thinning-breaks-reader",
      severity: "warning",
      summary: "Known readers need samples that the thinning rule takes away.",
      steps: [
        step(
          'List their metrics under "except" of the thinning rule. If you keep rules in a file, change it too.',
          "quoratectl rules mend default",
        ),
        step("Or, if a reader does not matter:", "quoratectl rules readers set-aside --help"),
        storeScrapeInterval,
      ],
    }),
    ...findingIfAny(readers.unchecked, {
      code: "readers-unchecked",
      severity: "notice",
      summary: "Some stored readers cannot be checked, so rules may break them unseen.",
      steps: [
        step("Correct them, or compare them with the rules by hand."),
        step("If one does not matter:", "quoratectl rules readers set-aside --help"),
      ],
    }),
    ...findingIfAny(old, {
      code: "readers-old",
      severity: "notice",
      summary: "The stored readers are old, so rules may break newer dashboards and alerts unseen.",
      steps: [
        step("Read them again, best from a timer:", "quoratectl rules readers refresh --help"),
      ],
    }),
  ];
}

function toFinding(conflict: Conflict): Finding {
  const { namespace, rule, loss, mend } = conflict;
  const operands = `${shellWord(namespace, "NAMESPACE")} ${shellWord(rule.name, "RULE")}`;
  // A rule that drops only some series, such as those of tests, is often meant to hide them from
  // readers.
  const isPartial = loss === "series";
  return {
    code: isPartial ? "reader-misses-series" : "rule-breaks-reader",
    severity: isPartial ? "notice" : "warning",
    summary: `Known readers need what a rule takes away: ${describeLoss(conflict)}.`,
    details: firstOf(readerNames(conflict)),
    steps: [
      step(
        `${mend.sentence} If you keep rules in a file, change it too.`,
        `quoratectl rules mend ${operands}`,
      ),
      step("Or, if a reader does not matter:", "quoratectl rules readers set-aside --help"),
      ...(loss === "samples" || loss === "values" ? [storeScrapeInterval] : []),
    ],
  };
}
