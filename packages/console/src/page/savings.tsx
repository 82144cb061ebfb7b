/**
 * The page "Savings": what the rules save of the series that arrive, and which rules would save
 * more.
 */
import type { SeriesCounts } from "@quorate/placement";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Costs, NamespaceSummary, Price, ReadersView } from "../api.ts";
import { AdviceReview, type Proposal } from "./advice-review.tsx";
import { SetAsideReaders } from "./costly-readers.tsx";
import { counted, durationText, moneyText, numberText } from "./format.ts";
import { type Live, useAction, useLive, useNow } from "./live.ts";
import {
  Ago,
  Bar,
  Card,
  DialogButton,
  Empty,
  Failure,
  Figure,
  Heading,
  Loaded,
  Notice,
  Table,
} from "./parts.tsx";
import { linkTo } from "./place.ts";
import { Conflicts, ReadersForm, useReaders } from "./readers.tsx";
import { post } from "./requests.ts";
import { Advice } from "./rule-advice.tsx";
import { Applied, type Stored } from "./rule-results.tsx";
import { LostSavings, SavingHistory, useSavings } from "./saving-history.tsx";
import { SeriesHistory } from "./series-history.tsx";

export const costsUrl = "rules/costs?metrics=none";

export function SavingsPage(): VNode {
  const live = useLive<Costs | null>(costsUrl);
  const counts = useLive<SeriesCounts | null>("counts", { pauseMillis: 5_000 });
  const active = counts.error ? undefined : counts.data?.series;
  const namespaces = useLive<readonly NamespaceSummary[]>("rules");
  const known = useLive<ReadersView>("rules/readers", { pauseMillis: 3_000, isScan: true });
  const savings = useSavings();
  const [readers, setReaders] = useReaders(known.data?.timing);
  const [proposal, setProposal] = useState<Proposal | undefined>(undefined);
  const [applied, setApplied] = useState<Stored | undefined>(undefined);
  const listening = useAction();
  const finish = (outcome: Stored): void => {
    setProposal(undefined);
    setApplied(outcome);
    for (const each of [live, namespaces, known]) each.refresh();
    scrollTo(0, 0);
  };
  const { data: costs } = live;
  const { sources, conflicts = [], setAside = [], price, mayChange = false } = known.data ?? {};
  const changing = { mayChange, onChange: known.refresh };
  const partial = conflicts.filter(({ isPartial }) => isPartial);
  const mending = { mayChange, price, rules: costs?.rules ?? [], onDone: finish };
  return (
    <>
      <Heading title="Savings">
        {costs && (
          <span class="quiet">
            {costs.isListening
              ? "Listening for series; that ends"
              : `The advice is for the ${numberText(costs.series)} series that arrived until`}{" "}
            <Ago millis={costs.untilMillis} />.
          </span>
        )}
        {costs?.isListening === false && (
          <button onClick={() => listening.run(() => post("rules/listen", {}).then(live.refresh))}>
            Listen again
          </button>
        )}
        {mayChange && <PriceButton price={price} onChange={known.refresh} />}
      </Heading>
      <Failure of={listening} />
      {applied && <Applied applied={applied} />}
      {costs && costs.series > 0 && <Totals costs={costs} active={active} price={price} />}
      <LostSavings savings={savings} />
      <Conflicts conflicts={conflicts.filter(({ isPartial }) => !isPartial)} {...mending} />
      {partial.length > 0 && (
        <details>
          <summary>Readers miss some series because of {counted(partial.length, "rule")}</summary>
          <div class="stack">
            <Conflicts conflicts={partial} {...mending} />
          </div>
        </details>
      )}
      <Sampled live={live}>
        {({ fromMillis, series, isListening }) =>
          // Advice waits for the other responses, or it would be computed once more for each.
          [known, namespaces].every(({ data, error }) => data ?? error) && (
            <Advice
              basis={JSON.stringify([
                fromMillis,
                series,
                isListening,
                namespaces.data,
                sources,
                setAside,
              ])}
              changing={changing}
              readers={readers}
              price={price}
              onReaders={setReaders}
              onReview={setProposal}
            />
          )
        }
      </Sampled>
      <ReadersForm
        known={known}
        readers={readers}
        hasAdvice={Boolean(costs?.series)}
        onChange={setReaders}
      />
      <SetAsideReaders setAside={setAside} {...changing} />
      <SavingHistory savings={savings} />
      <SeriesHistory onReview={setProposal} />
      <StoredRules rules={costs?.rules ?? []} />
      {proposal && (
        <AdviceReview
          proposal={proposal}
          readers={readers}
          onDone={finish}
          onClose={() => setProposal(undefined)}
        />
      )}
    </>
  );
}

/** Says from when figures hold, until the last change of rules has taken effect. */
function useStart(cutoverMillis = 0): string {
  const millis = cutoverMillis - useNow();
  return millis > 0 ? `, from the cut-over in ${durationText(millis)}` : "";
}

/** The figure of the page "Overview". Without a sample, it has only the number of active series. */
export function SavingsFigure(props: {
  costs: Costs | null | undefined;
  active: number | undefined;
  price: Price | undefined;
}): VNode {
  const { costs, active, price } = props;
  const link = linkTo("savings");
  const start = useStart(costs?.cutoverMillis);
  if (!costs?.series)
    return (
      <Figure name="active series" link={link}>
        {numberText(active)}
      </Figure>
    );
  const { series, stored } = totalsOf(costs, active);
  return (
    <a class={`figure double ${stored < series ? "good" : "plain"}`} href={link}>
      <span>
        series in and out{start}
        {price && stored < series && `; saves ${moneyText(series - stored, price)} a month`}
      </span>
      <strong>
        {numberText(series)} → {numberText(stored)}
      </strong>
    </a>
  );
}

/**
 * The series that arrive, by the aggregators' live count if the user may read it, and those that
 * remain. Only the series of the sample are known to be saved.
 */
function totalsOf(costs: Costs, active: number | undefined): Pick<Costs, "series" | "stored"> {
  // Right after a start, the live count may not have the series that the sample is listing.
  const series = active || (costs.isListening ? costs.series : (active ?? costs.series));
  const saved = (costs.series - costs.stored) * Math.min(1, series / costs.series);
  return { series, stored: Math.round(series - saved) };
}

function PriceButton({
  price,
  onChange,
}: {
  price: Price | undefined;
  onChange: () => void;
}): VNode {
  return (
    <DialogButton
      title="What do 1,000 series cost a month?"
      text={price ? "Change the price" : "Set a price"}
      verb="Save"
      onConfirm={(field) =>
        post("rules/price", {
          amount: Number(field("amount")),
          currency: field("currency").toUpperCase(),
        }).then(onChange)
      }
    >
      <label>
        Price; 0 for none
        <input
          name="amount"
          type="number"
          min={0}
          max={1e6}
          step="any"
          required
          defaultValue={price?.amount ?? ""}
        />
      </label>
      <label>
        Currency, as a code of three letters
        <input
          name="currency"
          pattern="[A-Za-z]{3}"
          required
          defaultValue={price?.currency ?? "USD"}
        />
      </label>
    </DialogButton>
  );
}

/** Shows its children once series have arrived. */
function Sampled({
  live,
  children,
}: {
  live: Live<Costs | null>;
  children: (costs: Costs) => VNode | false;
}): VNode {
  return (
    <Loaded live={live}>
      {(costs) =>
        costs === null ? (
          <Empty
            title="No aggregator runs"
            command="quoratectl rules suggest --prometheus http://127.0.0.1:9090 --expressions dashboards"
          >
            Advice is based on the series that arrive at one. For those of a Prometheus, type:
          </Empty>
        ) : (
          <>
            {costs.problem !== undefined && <Notice tone="warn">{costs.problem}</Notice>}
            {costs.series === 0 ? (
              <Empty
                title="No series has arrived yet"
                command={["remote_write:", ...(costs.writeUrls ?? [])].join("\n  - url: ")}
              >
                They show here after the next scrape, if Prometheus' configuration has this:
              </Empty>
            ) : (
              children(costs)
            )}
          </>
        )
      }
    </Loaded>
  );
}

function Totals({
  costs,
  active,
  price,
}: {
  costs: Costs;
  active: number | undefined;
  price: Price | undefined;
}): VNode {
  const { series, stored } = totalsOf(costs, active);
  const tone = stored > series ? "warn" : stored < series ? "good" : "plain";
  const start = useStart(costs.cutoverMillis);
  const difference = Math.abs(series - stored);
  return (
    <div class="figures">
      <Figure name="series in">{numberText(series)}</Figure>
      <Figure name={`series out${start}`}>{numberText(stored)}</Figure>
      <Figure name={`${stored > series ? "more" : "fewer"} series${start}`} tone={tone}>
        {Math.round((100 * difference) / Math.max(1, series))} %
      </Figure>
      {price && (
        <Figure name={`${stored > series ? "more" : "saved"} a month${start}`} tone={tone}>
          {moneyText(difference, price)}
        </Figure>
      )}
    </div>
  );
}

function StoredRules({ rules }: Pick<Costs, "rules">): VNode | null {
  const best = rules.toSorted((a, b) => b.matches - b.makes - (a.matches - a.makes)).slice(0, 30);
  const most = Math.max(1, ...best.flatMap(({ matches, makes }) => [matches, makes]));
  if (best.length === 0) return null;
  return (
    <Card
      title="What each stored rule makes of its series"
      aside={<Legend names={["matched", "made"]} />}
    >
      <Table label="Rules by what they save" columns={["Rule", "Series", ">Matched", ">Made"]}>
        {best.map(({ name, matches, makes }) => (
          <tr>
            <td class="label">{name}</td>
            <td class="plot">
              <Bar parts={[["plain", matches]]} whole={most} />
              <Bar parts={[["info", makes]]} whole={most} />
            </td>
            <td class="number">{numberText(matches)}</td>
            <td class="number">{numberText(makes)}</td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}

function Legend({ names: [plain, info] }: { names: readonly [string, string] }): VNode {
  return (
    <span class="legend">
      <span class="plain">{plain}</span>
      <span class="info">{info}</span>
    </span>
  );
}
