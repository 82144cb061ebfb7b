import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { AppliedFile, Costs } from "../api.ts";
import { AdviceReview, type Proposal } from "./advice-review.tsx";
import { numberText } from "./format.ts";
import { useAction, useLive } from "./live.ts";
import { Ago, Bar, Card, Empty, Failure, Figure, Loaded, Notice, Table } from "./parts.tsx";
import { ReadersForm, useReaders } from "./readers.tsx";
import { post, withQuery } from "./requests.ts";
import { Advice } from "./rule-advice.tsx";
import { Applied } from "./rule-results.tsx";
import { SeriesHistory } from "./series-history.tsx";

interface CostsProps {
  readonly namespace: string;
  /** A text that changes with the rules of any namespace. */
  readonly versions: string;
  onChange(): void;
}

/** The view "Savings": suggested rules and what the stored ones save, by the series that arrive. */
export function RuleCosts({ namespace, versions, onChange }: CostsProps): VNode {
  const [readers, setReaders] = useReaders();
  const [proposal, setProposal] = useState<Proposal | undefined>(undefined);
  const [applied, setApplied] = useState<AppliedFile | undefined>(undefined);
  const finish = (outcome: AppliedFile): void => {
    setProposal(undefined);
    setApplied(outcome);
    onChange();
    scrollTo(0, 0);
  };
  return (
    <>
      {applied && <Applied applied={applied} />}
      <SeriesHistory onReview={setProposal} />
      <Sampled namespace={namespace}>
        {(costs) => (
          <>
            <Totals costs={costs} />
            <ReadersForm readers={readers} onChange={setReaders} />
            <Advice
              basis={JSON.stringify([costs.fromMillis, costs.series, costs.isListening, versions])}
              readers={readers}
              onReaders={setReaders}
              onReview={setProposal}
            />
            <StoredRules rules={costs.rules} />
          </>
        )}
      </Sampled>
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

/** Shows the state of sampling, and its children once series have arrived. */
function Sampled({
  namespace,
  children,
}: {
  namespace: string;
  children: (costs: Costs) => VNode;
}): VNode {
  const live = useLive<Costs | null>(withQuery("rules/costs", { namespace, metrics: "none" }));
  const action = useAction();
  const listen = (): void => action.run(() => post("rules/listen", {}).then(live.refresh));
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
            <div class="controls">
              <span class="quiet">
                {costs.isListening ? (
                  <>
                    Listening for series; that ends <Ago millis={costs.untilMillis} />.
                  </>
                ) : (
                  <>
                    The series that arrived until <Ago millis={costs.untilMillis} />.
                  </>
                )}
              </span>
              {!costs.isListening && <button onClick={listen}>Listen again</button>}
            </div>
            <Failure of={action} />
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

function Totals({ costs: { series, stored } }: { costs: Costs }): VNode {
  const saved = Math.round(100 * (1 - stored / series));
  return (
    <div class="figures">
      <Figure name="series arrive">{numberText(series)}</Figure>
      <Figure name="series are sent on">{numberText(stored)}</Figure>
      <Figure name={saved < 0 ? "more" : "fewer"} tone={saved < 0 ? "warn" : "good"}>
        {Math.abs(saved)} %
      </Figure>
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
