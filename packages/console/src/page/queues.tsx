import type { VNode } from "preact";
import type { Page, Queue, QueueEntry } from "../api.ts";
import { dateText, durationText, numberText } from "./format.ts";
import { useLive } from "./live.ts";
import { Badge, Card, Countdown, Empty, Heading, Loaded, Pager, Search, Table } from "./parts.tsx";
import { linkTo, type Place } from "./place.ts";
import { currentUser, withQuery } from "./requests.ts";

/** The page "Leaders and locks". */
export function QueuesPage({ place }: { place: Place }): VNode {
  const search = place.get("search");
  const live = useLive<Page<Queue>>(withQuery("queues", { search, offset: place.get("offset") }), {
    isScan: true,
  });
  return (
    <>
      <Heading title="Leaders and locks">
        <Search place={place} label="Search names" />
      </Heading>
      <Loaded live={live}>
        {(page) => (
          <>
            {page.total === 0 && search !== "" && <Empty title="No election or lock matches" />}
            {page.total === 0 && search === "" && (
              <Empty
                title={
                  currentUser() === null
                    ? "Nobody leads, and nothing is locked"
                    : "There is no election or lock that you may read"
                }
                command="quoratectl elect scheduler host-1"
              >
                Elections and locks of Quorate's, etcd's and Consul's clients show here by
                themselves
                {currentUser() !== null && ", Consul's if you may read /quorate/consul/sessions/"}.
                Try one in two terminals:
              </Empty>
            )}
            {page.items.map((queue) => (
              <QueueCard
                key={queue.keys.key ?? queue.keys.prefix}
                queue={queue}
                atMillis={live.atMillis}
              />
            ))}
            <Pager place={place} page={page} />
          </>
        )}
      </Loaded>
    </>
  );
}

function holderOf({ holder, session, lease }: QueueEntry): string {
  return holder ?? session ?? `the client with the lease ${lease?.id}`;
}

function QueueCard({
  queue: { name, kind, keys, entries, total },
  atMillis,
}: {
  queue: Queue;
  atMillis: number;
}): VNode {
  const wordOf = ({ role }: QueueEntry): string => {
    if (role === "may hold") return "holds, if a semaphore";
    return role === "holds" && kind === "election" ? "leads" : role;
  };
  return (
    <Card
      title={<a href={linkTo("keys", keys)}>{name}</a>}
      aside={<span class="quiet">{kind}</span>}
    >
      <Table
        label={`Queue of ${name}`}
        stacks
        columns={["Role", "Holder", ">Fencing token", "Lease", "Time left"]}
      >
        {entries.map((entry) => (
          <tr key={entry.session ?? entry.fencingToken}>
            <td class="narrow">
              <Badge tone={entry.role === "waits" ? "plain" : "good"}>{wordOf(entry)}</Badge>
            </td>
            <td class="wide">
              <strong>{holderOf(entry)}</strong>
              {entry.askedMillis !== undefined && (
                <span class="quiet" title={dateText(entry.askedMillis)}>
                  {` has held or waited for ${durationText(Date.now() - entry.askedMillis)}`}
                </span>
              )}
              {entry.value !== "" && entry.value !== entry.holder && (
                <code class="cut quiet" title={entry.value}>
                  {entry.value}
                </code>
              )}
            </td>
            <td class="number">{entry.fencingToken}</td>
            <td>
              <code class="quiet">{entry.lease?.id ?? "none"}</code>
            </td>
            <td class="broad">
              {entry.lease && <Countdown lease={entry.lease} atMillis={atMillis} />}
            </td>
          </tr>
        ))}
      </Table>
      {total > entries.length && (
        <p class="padded quiet">{numberText(total - entries.length)} more are behind them.</p>
      )}
    </Card>
  );
}
