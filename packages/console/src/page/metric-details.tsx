/** A metric's name that opens to its labels, its readers and a rule. */
import type { ComponentChildren, VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { MetricDetails } from "../api.ts";
import type { Proposal } from "./advice-review.tsx";
import { counted } from "./format.ts";
import { useAction } from "./live.ts";
import { Failure, Tags } from "./parts.tsx";
import { linkTo } from "./place.ts";
import type { Readers } from "./readers.tsx";
import { analysisMillis, post } from "./requests.ts";

const shownReaders = 20;
/** The ways to merge series, with the keys of their rules. */
const methods: Readonly<Record<string, string>> = {
  "Sum of counters": "type: counter\n    outputs: [sum]",
  "Sum of gauges": "type: gauge\n    outputs: [sum]",
  "Maximum of gauges": "type: gauge\n    outputs: [max]",
};
const dropping = "Drop the metric";

interface MetricProps {
  readonly title: string;
  /** What stands below the name, also while it is closed. */
  readonly children: ComponentChildren;
  readonly names: readonly string[];
  readonly readers: Readers;
  /** The suggested rule. Without one, the user chooses the labels to remove. */
  readonly rules?: string;
  readonly hasStoredRule?: boolean;
  onReview(proposal: Proposal): void;
}

export function Metric(props: MetricProps): VNode {
  const [isOpen, setOpen] = useState(false);
  return (
    <details class="metric" onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>
        <code>{props.title}</code>
        <span class="quiet">{props.children}</span>
      </summary>
      {isOpen && <Details {...props} />}
    </details>
  );
}

function Details(props: MetricProps): VNode {
  const { names, readers, rules, hasStoredRule } = props;
  const action = useAction<MetricDetails>();
  useEffect(
    () => action.run(() => post("rules/metric", { ...readers, names }, analysisMillis)),
    [readers],
  );
  const { result } = action;
  if (result === undefined)
    return action.error ? <Failure of={action} /> : <p class="quiet">Loading…</p>;
  const more = result.readers.length - shownReaders;
  return (
    <dl class="rows">
      <div>
        <dt>Labels</dt>
        <dd>
          <Tags
            tags={result.labels.map(
              ({ name, values, isRead }) =>
                `${name}: ${counted(values, "value")}${isRead ? ", read" : ""}`,
            )}
          />
        </dd>
      </div>
      <div>
        <dt>Readers</dt>
        <dd>
          {result.readers.slice(0, shownReaders).map((place) => (
            <div>{place}</div>
          ))}
          {more > 0 && `and ${more} more`}
          {result.readers.length === 0 && "None is known."}
        </dd>
      </div>
      <div>
        <dt>Rule</dt>
        <dd class="stack">
          {rules !== undefined && <pre>{rules.trim()}</pre>}
          {hasStoredRule && <a href={linkTo("rules")}>Edit the stored rule</a>}
          {rules === undefined &&
            !hasStoredRule &&
            (result.isProtected ? (
              "None, since a rule would hide a failing target or an alert."
            ) : (
              <OwnRule {...props} details={result} />
            ))}
        </dd>
      </div>
    </dl>
  );
}

function OwnRule({
  title,
  names,
  details,
  readers,
  onReview,
}: MetricProps & { details: MetricDetails }): VNode {
  const isCounter = names.some((name) => /_(?:total|count|sum|bucket)$/.test(name));
  const [method, setMethod] = useState(isCounter ? "Sum of counters" : "Maximum of gauges");
  const [without, setWithout] = useState(details.removable);
  const isDrop = method === dropping;
  const interval = `interval: ${Math.max(60, readers.scrapeIntervalSeconds)}s`;
  const does = isDrop
    ? "outputs: []"
    : `without: ${JSON.stringify(without)}\n    ${interval}\n    ${methods[method]}`;
  const head = `name: ${JSON.stringify(`less of ${title}`)}\n    match: ${JSON.stringify(details.match)}`;
  const review = (): void =>
    onReview({
      rules: [`rules:\n  - ${head}\n    ${does}\n`],
      reason: "Chosen on the page Savings",
      effects: [
        `${title}: ${isDrop ? "dropped" : `${method.toLowerCase()} without ${without.join(", ")}`}.`,
      ],
      isUnread: details.readers.length === 0,
      mayBreak: true,
    });
  // Buckets and quantiles cannot be merged.
  const labels = details.labels.filter(({ name }) => name !== "le" && name !== "quantile");
  return (
    <>
      <fieldset disabled={isDrop}>
        <legend>Labels to remove</legend>
        {labels.map(({ name }) => (
          <label class="inline">
            <input
              type="checkbox"
              checked={without.includes(name)}
              onChange={({ currentTarget: { checked } }) =>
                setWithout(checked ? [...without, name] : without.filter((each) => each !== name))
              }
            />
            <span>{name}</span>
          </label>
        ))}
      </fieldset>
      <div class="controls versions">
        <select
          aria-label="What the rule does"
          value={method}
          onChange={(event) => setMethod(event.currentTarget.value)}
        >
          {[...Object.keys(methods), dropping].map((each) => (
            <option>{each}</option>
          ))}
        </select>
        <button disabled={!isDrop && without.length === 0} onClick={review}>
          Review this rule
        </button>
      </div>
    </>
  );
}
