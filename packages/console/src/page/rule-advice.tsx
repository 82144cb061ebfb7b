/** The advice of `quoratectl rules suggest`, with a way to review and apply it. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { AdviceView, SuggestionView } from "../api.ts";
import type { Proposal } from "./advice-review.tsx";
import { counted, numberText } from "./format.ts";
import { useAction } from "./live.ts";
import { Badge, Bar, Card, Failure, Notice, Table } from "./parts.tsx";
import { type Readers, readersNotice } from "./readers.tsx";
import { analysisMillis, post } from "./requests.ts";

const shownSuggestions = 15;

interface AdviceProps {
  /** A text that changes with the series and with the stored rules. */
  readonly basis: string;
  readonly readers: Readers;
  onReaders(readers: Readers): void;
  onReview(proposal: Proposal): void;
}

export function Advice({ basis, readers, onReaders, onReview }: AdviceProps): VNode {
  const action = useAction<AdviceView>();
  const [asked, setAsked] = useState<readonly [string, Readers] | undefined>(undefined);
  const isCurrent = asked?.[0] === basis && asked[1] === readers;
  useEffect(() => {
    // Advice takes seconds for many series, so only one request runs at a time.
    if (isCurrent || action.isBusy) return;
    setAsked([basis, readers]);
    action.run(() => post("rules/suggest", readers, analysisMillis));
  }, [isCurrent, action.isBusy]);
  const { result: advice } = action;
  const isStale = !isCurrent || action.isBusy;
  const { withOffset } = advice ?? {};
  return (
    <>
      <Failure of={action} />
      {advice === undefined && action.isBusy && (
        <p class="quiet" role="status">
          Looking for savings…
        </p>
      )}
      {advice && (
        <>
          {advice.expressions === 0 && <Notice tone="warn">{readersNotice}</Notice>}
          {advice.warnings.length > 0 && <Notice tone="warn">{advice.warnings.join("\n")}</Notice>}
          <Suggestions advice={advice} isStale={isStale} onReview={onReview} />
          {advice.expressions > 0 && advice.unreadSeries > 0 && readers.unread !== "drop" && (
            <Notice tone="info">
              None of your {counted(advice.expressions, "expression")} reads{" "}
              {numberText(advice.unreadSeries)} further series.{" "}
              <button onClick={() => onReaders({ ...readers, unread: "drop" })}>
                Suggest dropping them
              </button>
            </Notice>
          )}
          {withOffset && (
            <Notice tone="info">
              With rule_query_offset: {withOffset.queryOffsetSeconds}s in Prometheus,{" "}
              {counted(withOffset.rules, "further rule")} would keep all alerts true and save{" "}
              {numberText(withOffset.savedSeries)} series.
            </Notice>
          )}
          <Blockers blockers={advice.blockers} onReview={onReview} />
          <LeftAlone metrics={advice.leftAlone} />
        </>
      )}
    </>
  );
}

function Suggestions({
  advice: { suggestions, expressions },
  isStale,
  onReview,
}: Pick<AdviceProps, "onReview"> & { advice: AdviceView; isStale: boolean }): VNode {
  const [chosen, setChosen] = useState<ReadonlySet<string>>(new Set());
  const [showsAll, setShowsAll] = useState(false);
  const picked = suggestions.filter(({ rules }) => chosen.has(rules));
  const review = (all: readonly SuggestionView[]): void =>
    onReview({
      rules: all.map(({ rules }) => rules),
      reason: `Suggested: saves ${numberText(savedBy(all))} series`,
      effects: all.flatMap((each) => [`${each.metric}: ${effectOf(each)}.`, ...each.caveats]),
      isUnread: all.some(({ readerCount }) => readerCount === 0),
      mayBreak: false,
    });
  const toggle = ({ rules }: SuggestionView): void =>
    setChosen(
      new Set(
        chosen.has(rules) ? [...chosen].filter((each) => each !== rules) : [...chosen, rules],
      ),
    );
  const most = Math.max(1, ...suggestions.map(({ series }) => series));
  const hidden = showsAll ? 0 : suggestions.length - shownSuggestions;
  const aside = (
    <>
      <span class="quiet" role="status">
        {isStale
          ? "Updating…"
          : expressions > 0 && `Checked against ${counted(expressions, "expression")}`}
      </span>
      {suggestions.length > 1 && (
        <button
          class="primary"
          disabled={isStale}
          onClick={() => review(picked.length > 0 ? picked : suggestions)}
        >
          {picked.length > 0 ? `Review ${picked.length} selected` : "Review all"}
        </button>
      )}
    </>
  );
  if (suggestions.length === 0)
    return (
      <Card title="No rule to suggest" aside={aside}>
        <p class="padded quiet">No further rule would save enough and keep every known value.</p>
      </Card>
    );
  const title = `${counted(suggestions.length, "rule")} would save ${numberText(savedBy(suggestions))} series`;
  return (
    <Card title={title} aside={aside}>
      <Table
        label="Suggested rules"
        columns={["Metric, rule and readers", "Share saved", ">Series", ">Saves", "Action"]}
      >
        {suggestions.slice(0, showsAll ? undefined : shownSuggestions).map((each) => (
          <tr key={each.rules}>
            <td class="wide">
              <label class="inline">
                <input
                  type="checkbox"
                  checked={chosen.has(each.rules)}
                  onChange={() => toggle(each)}
                />
                <code>{each.metric}</code>
              </label>
              <div class="indented">
                <div class="quiet">{effectOf(each)}</div>
                <ReadBy suggestion={each} areKnown={expressions > 0} />
              </div>
            </td>
            <td class="narrow">
              <Bar
                parts={[
                  ["good", savedBy([each])],
                  ["plain", each.seriesAfter],
                ]}
                whole={most}
              />
            </td>
            <td class="number">{numberText(each.series)}</td>
            <td class="number">
              <strong>{numberText(savedBy([each]))}</strong>
            </td>
            <td>
              <button
                disabled={isStale}
                aria-label={`Review ${each.metric}`}
                onClick={() => review([each])}
              >
                Review
              </button>
            </td>
          </tr>
        ))}
      </Table>
      {hidden > 0 && (
        <div class="padded">
          <button onClick={() => setShowsAll(true)}>Show {counted(hidden, "more rule")}</button>
        </div>
      )}
    </Card>
  );
}

function ReadBy({
  suggestion: { readers, readerCount },
  areKnown,
}: {
  suggestion: SuggestionView;
  areKnown: boolean;
}): VNode {
  if (readerCount === 0)
    return <Badge tone="warn">{areKnown ? "no known reader" : "readers unknown"}</Badge>;
  return (
    <details>
      <summary>{counted(readerCount, "reader")}</summary>
      {readers.map((place) => (
        <div class="quiet">{place}</div>
      ))}
      {readerCount > readers.length && (
        <div class="quiet">and {readerCount - readers.length} more</div>
      )}
    </details>
  );
}

function Blockers({
  blockers,
  onReview,
}: Pick<AdviceView, "blockers"> & Pick<AdviceProps, "onReview">): VNode {
  return (
    <>
      {blockers.map(({ metric, savedSeries, place, expression, reason, rewrite }) => {
        const review = (rules: string): void =>
          onReview({
            rules: [rules],
            reason: `Records a small copy of ${metric}`,
            effects: [`${metric} stays as it is until you have rewritten ${place}.`],
            isUnread: false,
            mayBreak: false,
          });
        const rules = rewrite?.rules;
        return (
          <Card
            title={`One expression keeps ${numberText(savedSeries)} series of ${metric}`}
            aside={
              rules !== undefined && <button onClick={() => review(rules)}>Review its rule</button>
            }
          >
            <div class="padded stack prose">
              <p>
                {place}
                <br />
                <span class="quiet">{reason}</span>
              </p>
              <pre>{expression.trim()}</pre>
              <p>
                {rewrite
                  ? `Rewrite it as follows. ${rewrite.effect}`
                  : "No rewrite is known. The saving holds if you delete the expression."}
              </p>
              {rewrite && <pre>{rewrite.expression.trim()}</pre>}
            </div>
          </Card>
        );
      })}
    </>
  );
}

function LeftAlone({ metrics }: { metrics: AdviceView["leftAlone"] }): VNode | null {
  if (metrics.length === 0) return null;
  return (
    <Card title="The largest metrics that are left alone">
      <Table label="Metrics without a suggestion" columns={["Metric and reason", ">Series"]}>
        {metrics.map(({ metric, series, reason }) => (
          <tr>
            <td class="wide">
              <code>{metric}</code>
              <div class="quiet">{reason}</div>
            </td>
            <td class="number">{numberText(series)}</td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}

function savedBy(suggestions: readonly SuggestionView[]): number {
  return suggestions.reduce((sum, { series, seriesAfter }) => sum + series - seriesAfter, 0);
}

function effectOf({ output, removedLabels, intervalSeconds }: SuggestionView): string {
  return output === undefined
    ? "dropped"
    : `${output} without ${removedLabels.join(", ")}, every ${intervalSeconds} s`;
}
