import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import type { AppliedFile, ReviewedRules } from "../api.ts";
import { counted, numberText } from "./format.ts";
import { useAction } from "./live.ts";
import { ConfirmDialog, Figure, Notice } from "./parts.tsx";
import type { Readers } from "./readers.tsx";
import { analysisMillis, post } from "./requests.ts";
import { breaksReaders, Changes, DryRun, Refusal } from "./rule-results.tsx";

/** Rules that the console proposes to add. */
export interface Proposal {
  /** Rule files for the namespace `default`. */
  readonly rules: readonly string[];
  /** The default reason for the history. */
  readonly reason: string;
  /** What the rules do, as sentences. */
  readonly effects: readonly string[];
  /** Whether a rule concerns a metric of which no reader is known. */
  readonly isUnread: boolean;
  /** Whether the user may apply the rules although they break an expression. */
  readonly mayBreak: boolean;
}

const shownEffects = 8;

interface ReviewProps {
  readonly proposal: Proposal;
  readonly readers: Readers;
  onDone(applied: AppliedFile): void;
  onClose(): void;
}

/**
 * Shows a dry run of proposed rules, and applies them. Suggestions are checked together, and an
 * alert can need two of them, so the dry run judges exactly those that were chosen.
 */
export function AdviceReview({ proposal, readers, onDone, onClose }: ReviewProps): VNode {
  const review = useAction<ReviewedRules>();
  const action = useAction();
  const load = (): void =>
    review.run(() => post("rules/review", { ...readers, rules: proposal.rules }, analysisMillis));
  // A failure to apply may mean that the review is outdated.
  useEffect(load, [action.error]);
  const { result } = review;
  const broken = result?.dryRun.expressions?.broken.length ?? 0;
  const breaksStored = result !== undefined && breaksReaders(result.preview);
  const isRefused =
    breaksStored || (broken > 0 && !proposal.mayBreak) || (result?.dryRun.colliding.count ?? 0) > 0;
  const apply = async (reason: string): Promise<void> => {
    const { text, preview } = result ?? {};
    const { namespace, version, readersHash } = preview ?? {};
    const { scrapeIntervalSeconds, queryOffsetSeconds } = readers;
    const body = { namespace, version, readersHash, text, reason };
    const timing = { scrapeIntervalSeconds, queryOffsetSeconds };
    onDone(await post<AppliedFile>("rules/apply", { ...body, ...timing }));
  };
  const isBusy = action.isBusy || review.isBusy || result === undefined || isRefused;
  return (
    <ConfirmDialog
      title={`Apply ${counted(proposal.rules.length, "rule")}?`}
      verb={proposal.isUnread || broken > 0 ? "Apply anyway" : "Apply"}
      action={{ ...action, error: action.error ?? review.error, isBusy }}
      onConfirm={(field) => apply(field("reason"))}
      onClose={onClose}
    >
      {review.isBusy && (
        <p class="quiet" role="status">
          Trying the rules on the series that have arrived…
        </p>
      )}
      {result && <Outcome reviewed={result} effects={[...new Set(proposal.effects)]} />}
      {breaksStored && <Refusal preview={result.preview} />}
      {isRefused && !breaksStored && (
        <Notice tone="bad">
          These rules are not safe: see the dry run. If an alert compares two metrics, select the
          rules of both.
        </Notice>
      )}
      {proposal.isUnread && (
        <Notice tone="warn">
          Unknown queries that need the removed labels or metrics will stop working.
        </Notice>
      )}
      {!isRefused && broken > 0 && (
        <label class="inline">
          <input type="checkbox" required />
          <span>I accept that queries which need the removed labels or metrics stop working.</span>
        </label>
      )}
      <label>
        Reason
        <input name="reason" defaultValue={proposal.reason} />
      </label>
    </ConfirmDialog>
  );
}

function Outcome({
  reviewed,
  effects,
}: {
  reviewed: ReviewedRules;
  effects: readonly string[];
}): VNode {
  const { dryRun, preview } = reviewed;
  const { series, expressions, cutOverEffects } = dryRun;
  const broken = expressions?.broken.length ?? 0;
  // A single rule is named once, in its effect.
  const [only, other] = preview.changes;
  const short = (message: string): string =>
    only && !other ? message.replaceAll(`of "${only.name}"`, "of this rule") : message;
  const changed = preview.changes.filter(({ op }) => op !== "add");
  return (
    <>
      <div class="figures">
        <Figure name="series are sent now">{numberText(series.before)}</Figure>
        <Figure name="would be sent" tone={series.after > series.before ? "warn" : "good"}>
          {numberText(series.after)}
        </Figure>
        {expressions ? (
          <Figure name="expressions would change" tone={broken > 0 ? "bad" : "good"}>
            {numberText(broken)}
          </Figure>
        ) : (
          <Figure name="effect on queries" tone="warn">
            Unknown
          </Figure>
        )}
      </div>
      <div class="prose">
        {effects.slice(0, shownEffects).map((effect) => (
          <p>{effect}</p>
        ))}
        {effects.length > shownEffects && (
          <p class="quiet">and {effects.length - shownEffects} more</p>
        )}
      </div>
      {changed.length > 0 && <Changes changes={changed} label="Changes of stored rules" />}
      {[...preview.sideEffects, ...cutOverEffects].map(({ kind, message }) => (
        <Notice tone={kind === "ignored-by-m3" ? "info" : "warn"}>{short(message)}</Notice>
      ))}
      <details open={broken > 0}>
        <summary>The rules and the dry run in full</summary>
        <div class="stack">
          <Changes changes={preview.changes} label="Changes" />
          <DryRun result={{ ...dryRun, cutOverEffects: [] }} />
        </div>
      </details>
    </>
  );
}
