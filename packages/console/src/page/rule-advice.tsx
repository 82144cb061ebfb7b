/** The advice of `quoratectl rules suggest`, with a way to review and apply it. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { AdviceView, Price, SuggestionView } from "../api.ts";
import type { Proposal } from "./advice-review.tsx";
import { type Changing, CostlyReaders } from "./costly-readers.tsx";
import { counted, numberText, savingText } from "./format.ts";
import { useAction } from "./live.ts";
import { Metric } from "./metric-details.tsx";
import { Badge, Bar, Card, Failure, Notice, Table } from "./parts.tsx";
import type { Readers } from "./readers.tsx";
import { analysisMillis, post } from "./requests.ts";

const shownSuggestions = 8;
const shownLeftAlone = 8;

interface AdviceProps {
  /** A text that changes with the series, the stored rules and the stored readers. */
  readonly basis: string;
  readonly readers: Readers;
  readonly price: Price | undefined;
  readonly changing: Changing;
  onReaders(readers: Readers): void;
  onReview(proposal: Proposal): void;
}

export function Advice(props: AdviceProps): VNode {
  const { basis, readers, price, onReaders, onReview } = props;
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
          <Suggestions {...props} advice={advice} isStale={isStale} />
          {advice.warnings.length > 0 && <Notice tone="warn">{advice.warnings.join("\n")}</Notice>}
          {advice.unreadSeries > 0 && readers.unread !== "drop" && (
            <Notice tone="info">
              Dropping what nothing known reads would save a further{" "}
              {savingText(advice.unreadSeries, price)}.{" "}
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
          <CostlyReaders costlyReaders={advice.costlyReaders} price={price} {...props.changing} />
          <Blockers blockers={advice.blockers} onReview={onReview} />
          <Ids ids={advice.ids} />
          <LeftAlone {...props} metrics={advice.leftAlone} />
        </>
      )}
    </>
  );
}

function Suggestions({
  advice,
  isStale,
  readers,
  price,
  onReview,
}: AdviceProps & { advice: AdviceView; isStale: boolean }): VNode {
  const { suggestions, expressions } = advice;
  const [chosen, setChosen] = useState<ReadonlySet<string>>(new Set());
  const [showsAll, setShowsAll] = useState(false);
  const picked = suggestions.filter(({ rules }) => chosen.has(rules));
  const review = (all: readonly SuggestionView[]): void =>
    onReview({
      rules: all.map(({ rules }) => rules),
      reason: `Suggested: saves ${numberText(savedBy(all))} series`,
      effects: all.flatMap((each) => [`${each.name}: ${effectOf(each)}.`, ...each.caveats]),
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
  const remark = remarkOf(advice);
  if (suggestions.length === 0)
    return (
      <Card title="No rule to suggest" aside={aside}>
        <p class="padded quiet">
          No further rule would save enough and keep every known value. {remark}
        </p>
      </Card>
    );
  const title = `${counted(suggestions.length, "rule")} would save ${savingText(savedBy(suggestions), price)}`;
  return (
    <Card title={title} aside={aside}>
      <Table
        label="Suggested rules"
        stacks
        columns={["Metric, rule and readers", "Share saved", ">Series", ">Saves", "Action"]}
      >
        {suggestions.slice(0, showsAll ? undefined : shownSuggestions).map((each) => (
          <tr key={each.rules}>
            <td class="wide">
              <div class="choice">
                <input
                  type="checkbox"
                  aria-label={`Select ${each.name}`}
                  checked={chosen.has(each.rules)}
                  onChange={() => toggle(each)}
                />
                <Metric {...each} title={each.name} readers={readers} onReview={onReview}>
                  {effectOf(each)}{" "}
                  <Badge tone={each.readerCount > 0 ? "plain" : "warn"}>
                    {each.readerCount > 0
                      ? counted(each.readerCount, "reader")
                      : expressions > 0
                        ? "no known reader"
                        : "readers unknown"}
                  </Badge>
                </Metric>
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
            <td class="bare last">
              <button
                disabled={isStale}
                aria-label={`Review ${each.name}`}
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
      {remark !== "" && <p class="padded quiet remark">{remark}</p>}
    </Card>
  );
}

/** Says what the advice cannot know, and why the saving is small if it is. */
function remarkOf({ series, suggestions, expressions, neededSeries }: AdviceView): string {
  const share = (count: number): string => `${Number(((100 * count) / series).toFixed(1))} %`;
  const saved = savedBy(suggestions.filter(({ output }) => output !== undefined));
  const isLittle = saved < series / 10;
  return [
    isLittle &&
      saved > 0 &&
      `Little is to be had by further aggregating: ${share(saved)} of the series.`,
    isLittle &&
      neededSeries > 0 &&
      `${share(neededSeries)} of the series must stay, because dashboards or alerts need them.`,
    expressions === 0 &&
      "No dashboards or alerts are known, so only counters and histograms get a rule, which may break queries. Add yours below.",
  ]
    .filter(Boolean)
    .join(" ");
}

function Ids({ ids }: Pick<AdviceView, "ids">): VNode | null {
  if (ids.length === 0) return null;
  return (
    <Card
      title="Ids in label values"
      aside={<span class="quiet">No suggested rule folds these: change them in the program</span>}
    >
      <Table label="Labels with ids" columns={["Metric and label", ">Series to save"]}>
        {ids.map(({ metric, label, example, pattern, savedSeries, neededBy }) => (
          <tr>
            <td class="wide">
              <code>{metric}</code>
              <div class="quiet">
                {label}="{example}" could be "{pattern}".
                {neededBy.length > 0 &&
                  ` That would change ${counted(neededBy.length, "expression")}, such as ${neededBy[0]}.`}
              </div>
            </td>
            <td class="number">{numberText(savedSeries)}</td>
          </tr>
        ))}
      </Table>
    </Card>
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

function LeftAlone({
  metrics,
  readers,
  onReview,
}: AdviceProps & { metrics: AdviceView["leftAlone"] }): VNode | null {
  const [shown, setShown] = useState(shownLeftAlone);
  if (metrics.length === 0) return null;
  return (
    <Card
      title="The largest of the other metrics"
      aside={
        metrics.length > shown && (
          <button onClick={() => setShown(metrics.length)}>Show more</button>
        )
      }
    >
      <Table label="Other metrics" columns={["Metric and reason", ">Series"]}>
        {metrics.slice(0, shown).map(({ metric, names = [metric], series, cause, reason }) => (
          <tr key={metric + reason}>
            <td class="wide">
              <Metric
                title={metric}
                names={names}
                readers={readers}
                hasStoredRule={cause === "stored"}
                onReview={onReview}
              >
                {reason}
              </Metric>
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
