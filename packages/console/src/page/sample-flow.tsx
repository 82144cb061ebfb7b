/** The steps that the samples of one shard set go through, as its leader reports them. */
import type { ComponentChildren, VNode } from "preact";
import type { AggregatorView } from "../api.ts";
import { durationText, numberText } from "./format.ts";
import { Card, Notice, type Tone } from "./parts.tsx";
import type { Counter } from "./rates.ts";

type Receiver = NonNullable<AggregatorView["receivers"]>[number];

/** A delay below this is usual, and is not pointed out. */
const noticedSeconds = 5;

/** The counters of an instance that {@link SampleFlow} shows as rates. */
export function countersOf({
  url,
  samples,
  refusedSamples,
  receivers = [],
}: AggregatorView): readonly Counter[] {
  const rejected = totalOf(refusedSamples);
  return [
    [`${url} sent`, samples === undefined ? undefined : samples + rejected],
    [`${url} ingested`, samples],
    ...Object.entries(refusedSamples ?? {}).map(([cause, count]): Counter => [
      `${url} as ${cause}`,
      count,
    ]),
    ...receivers.map((each): Counter => [`${url} to ${each.url}`, each.accepted]),
    ...receivers.map((each): Counter => [`${url} refused by ${each.url}`, totalOf(each.refused)]),
  ];
}

function totalOf(byCause: Readonly<Record<string, number>> = {}): number {
  return Object.values(byCause).reduce((sum, each) => sum + each, 0);
}

export function SampleFlow(props: {
  title: string;
  leader: AggregatorView | undefined;
  rateOf: (name: string) => string;
}): VNode {
  const { title, leader, rateOf } = props;
  if (leader === undefined)
    return (
      <Notice tone="bad">{title}: no replica leads, so no samples are aggregated or sent.</Notice>
    );
  const { url, id, savings, queue, windowsWaitFor, newestSampleAgeSeconds } = leader;
  const { lateSenders = [], windows = [], receivers = [] } = leader;
  const lagSeconds = Math.max(0, ...windows.map((each) => each.lagSeconds));
  const isQueued = (queue?.ageSeconds ?? 0) >= noticedSeconds;
  return (
    <Card title={title} aside={<span class="quiet">led by {id}</span>}>
      <ol class="flow">
        <Step
          name="Senders"
          tone={lateSenders.length > 0 ? "warn" : "good"}
          value={rateOf(`${url} sent`)}
        >
          <p>Newest sample: {ageText(newestSampleAgeSeconds)}</p>
          {Object.keys(leader.refusedSamples ?? {})
            .map((cause) => [cause, rateOf(`${url} as ${cause}`)])
            .filter(([, rate]) => rate !== "0" && rate !== "–")
            .map(([cause, rate]) => (
              <p>
                Left out as {cause}: {rate} a second
              </p>
            ))}
          {lateSenders.map(({ sender, behindSeconds }) => (
            <p class="trouble">
              {sender} is {durationText(1_000 * behindSeconds)} behind
            </p>
          ))}
        </Step>
        <Step
          name="Aggregation"
          tone={lagSeconds >= noticedSeconds || windowsWaitFor ? "warn" : "good"}
          value={rateOf(`${url} ingested`)}
        >
          <p>
            {numberText(savings?.inputs)} series become {numberText(savings?.outputs)}
          </p>
          {windows.map(({ window, lagSeconds: own }) => (
            <p>
              {window} windows: {own < 1 ? "on time" : `${durationText(1_000 * own)} late`}
            </p>
          ))}
          {windowsWaitFor && <p class="trouble">Windows wait: {windowsWaitFor}</p>}
        </Step>
        <Step
          name="Queue"
          tone={isQueued ? "warn" : "good"}
          value={numberText(queue?.samples)}
          unit="samples wait"
        >
          <p>Oldest sample: {ageText(queue?.samples ? queue.ageSeconds : undefined, "none")}</p>
        </Step>
        <li class="stack">
          <ul class="stack">
            {receivers.map((each) => (
              <ReceiverStep
                receiver={each}
                rate={rateOf(`${url} to ${each.url}`)}
                refusedRate={rateOf(`${url} refused by ${each.url}`)}
              />
            ))}
            {receivers.length === 0 && (
              <Step name="Receivers" tone="plain" value="None" unit="">
                <p>Results are discarded. Set --remote-write-url to keep them.</p>
              </Step>
            )}
          </ul>
        </li>
      </ol>
    </Card>
  );
}

function ReceiverStep(props: { receiver: Receiver; rate: string; refusedRate: string }): VNode {
  const { receiver, rate, refusedRate } = props;
  const isRefusing = refusedRate !== "0" && refusedRate !== "–";
  const { url, isFailing, lastError, freshness = [] } = receiver;
  const overdue = freshness.filter(({ overdueSeconds }) => overdueSeconds >= noticedSeconds);
  return (
    <Step
      name="Receiver"
      tone={isFailing || isRefusing ? "bad" : overdue.length > 0 ? "warn" : "good"}
      value={rate}
    >
      <p>{url}</p>
      {freshness.map(({ kind, ageSeconds }) => (
        <p>
          Newest {kind === "results" ? "result" : "pass-through sample"}: {ageText(ageSeconds)}
        </p>
      ))}
      {isFailing && <p class="trouble">Failing: {lastError?.reason}</p>}
      {isRefusing && (
        <p class="trouble">
          Refused for good: {refusedRate} samples a second. Last error: {lastError?.reason}
        </p>
      )}
      {overdue.map(({ kind, overdueSeconds, cause }) => (
        <p class="trouble">
          {kind}: {durationText(1_000 * overdueSeconds)} overdue: {cause}
        </p>
      ))}
    </Step>
  );
}

function Step(props: {
  name: string;
  tone: Tone;
  value: string;
  unit?: string;
  children: ComponentChildren;
}): VNode {
  const { name, tone, value, unit = "samples a second", children } = props;
  return (
    <li class={`step ${tone}`}>
      <h3>{name}</h3>
      <p>
        <strong>{value}</strong> {unit}
      </p>
      {children}
    </li>
  );
}

function ageText(seconds: number | undefined, otherwise: string = "none yet"): string {
  return seconds === undefined ? otherwise : `${durationText(1_000 * seconds)} old`;
}
