/**
 * The tab "History" of a service: a timeline for each check that has changed, and the changes as a
 * list.
 */
import type { VNode } from "preact";
import type { ChangeView, ServicePage } from "../api.ts";
import { dateText, durationText } from "./format.ts";
import { briefOf, healths, healthTones } from "./health.tsx";
import { useNow } from "./live.ts";
import { Ago, Badge, Card, Empty, Notice, Table } from "./parts.tsx";

/** The time in which a check had one status. */
interface Period {
  readonly change: ChangeView;
  readonly untilMillis: number;
}

const tones = { ...healthTones, removed: "plain" } as const;
const maxTracks = 20;
const shortestAxisMillis = 60_000;

export function ServiceHistory({ page }: { page: ServicePage }): VNode {
  const { history, historyLeftOut, isHistoryLate } = page;
  if (historyLeftOut !== undefined)
    return (
      <Notice tone="info">
        The history needs the permission to read <code>{historyLeftOut}</code>.
      </Notice>
    );
  if (isHistoryLate)
    return <Notice tone="warn">The store has not sent the history in time. Trying again.</Notice>;
  if (history.length === 0)
    return (
      <Empty title="No change is recorded">
        Failures, recoveries, maintenance and removals of instances show here.
      </Empty>
    );
  return (
    <>
      <Timeline history={history} />
      <Card title="Last changes">
        <Table
          label="Last changes"
          columns={["When", "Status", "Instance", "Check", "Output"]}
          stacks
        >
          {history.map((change) => (
            <tr>
              <td>
                <Ago millis={change.atMillis} />
              </td>
              <td class="bare">
                <Badge tone={tones[change.status]}>{change.status}</Badge>
              </td>
              <td class="label bare">
                <Owner {...change} />
              </td>
              <td class="label optional">{change.check}</td>
              <td class="wide bare">{briefOf(change.output) || undefined}</td>
            </tr>
          ))}
        </Table>
      </Card>
    </>
  );
}

function Owner({ node, id }: ChangeView): VNode {
  return (
    <>
      {id} <span class="quiet">{id === "" ? `node ${node}` : `on ${node}`}</span>
    </>
  );
}

function Timeline({ history }: { history: readonly ChangeView[] }): VNode | null {
  const endMillis = Math.max(useNow(), history[0]?.atMillis ?? 0);
  const tracks = tracksOf(history, endMillis);
  if (tracks.length === 0) return null;
  const firstMillis = Math.min(...tracks.flat().map(({ change }) => change.atMillis));
  const axisMillis = Math.max(shortestAxisMillis, endMillis - firstMillis);
  const percent = (millis: number): string => `${(100 * millis) / axisMillis}%`;
  return (
    <Card
      title="Checks over time"
      aside={
        <span class="legend">
          {healths.map((health) => (
            <span class={tones[health]}>{health}</span>
          ))}
        </span>
      }
    >
      <div class="padded timeline">
        {tracks.map((periods) => (
          <>
            <div>
              {periods[0] && <Owner {...periods[0].change} />}
              {periods[0]?.change.check !== `service:${periods[0]?.change.id}` && (
                <span class="quiet">, {periods[0]?.change.check}</span>
              )}
            </div>
            <div class="track" aria-hidden="true">
              {periods.map(({ change: { status, atMillis, output }, untilMillis }) => (
                <span
                  class={tones[status]}
                  title={`${status} for ${durationText(untilMillis - atMillis)}, from ${dateText(atMillis)}\n${output}`}
                  style={{
                    right: percent(endMillis - untilMillis),
                    width: percent(untilMillis - atMillis),
                  }}
                />
              ))}
            </div>
          </>
        ))}
        <div class="times quiet" aria-hidden="true">
          <span>{durationText(axisMillis)} ago</span>
          <span>now</span>
        </div>
      </div>
    </Card>
  );
}

/**
 * The periods of the checks that changed last, sorted by node and instance. A period lasts until
 * the check's next change, or the removal of its instance.
 *
 * @param history - The changes, the newest first.
 */
function tracksOf(
  history: readonly ChangeView[],
  endMillis: number,
): readonly (readonly Period[])[] {
  const tracks = new Map<string, Period[]>();
  for (const [at, change] of history.entries()) {
    const { node, id, check, status } = change;
    if (status === "removed") continue;
    const next = history
      .slice(0, at)
      .findLast(
        (later) => later.node === node && later.id === id && [check, ""].includes(later.check),
      );
    const key = JSON.stringify([node, id, check]);
    tracks.set(key, [
      ...(tracks.get(key) ?? []),
      { change, untilMillis: next?.atMillis ?? endMillis },
    ]);
  }
  return [...tracks]
    .slice(0, maxTracks)
    .sort(([one], [other]) => one.localeCompare(other))
    .map(([, periods]) => periods);
}
