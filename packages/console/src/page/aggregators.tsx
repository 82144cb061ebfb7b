/**
 * The page "Aggregators": the way of the samples from senders to receivers, and the programs along
 * it.
 */
import type { VNode } from "preact";
import type { AggregatorView, RouterView } from "../api.ts";
import { numberText } from "./format.ts";
import { useLive } from "./live.ts";
import { Badge, Card, Empty, Heading, Loaded, Notice, Table } from "./parts.tsx";
import { useRates } from "./rates.ts";
import { SampleFlow, countersOf } from "./sample-flow.tsx";

export function AggregatorsPage(): VNode {
  const live = useLive<readonly AggregatorView[]>("aggregators", { pauseMillis: 2_000 });
  const routers = useLive<readonly RouterView[]>("routers", { pauseMillis: 2_000 });
  const rateOf = useRates(live, (instances) => instances.flatMap(countersOf));
  const routerRateOf = useRates(routers, (all) => all.map(({ id, samples }) => [id, samples]));
  return (
    <>
      <Heading title="Aggregators" />
      <Loaded live={live}>
        {(instances) => {
          const shardSets = [...new Set(instances.flatMap(({ shardSet }) => shardSet ?? []))];
          if (instances.length === 0)
            return (
              <Empty
                title="No aggregator runs"
                command="quorate-aggregator --remote-write-url http://127.0.0.1:9090/api/v1/write"
              >
                Aggregators apply the rules to the samples that Prometheus sends them.
              </Empty>
            );
          const lost = instances.filter(({ error }) => error !== undefined);
          return (
            <>
              {lost.length > 0 && (
                <Notice tone="bad">
                  No response from {lost.map(({ id, url }) => id ?? url).join(", ")}. A replica that
                  is down cannot take over: start it again. If it is gone for good, the doctor on
                  the page Overview says how to forget it.
                </Notice>
              )}
              {shardSets
                .toSorted((a, b) => a - b)
                .map((shardSet) => (
                  <SampleFlow
                    key={shardSet}
                    title={
                      shardSets.length > 1 ? `Shard set ${shardSet}` : "From senders to receivers"
                    }
                    leader={instances.find(
                      (each) => each.shardSet === shardSet && each.state === "leader",
                    )}
                    rateOf={rateOf}
                  />
                ))}
              <Instances instances={instances} />
            </>
          );
        }}
      </Loaded>
      {routers.data?.[0] && (
        <Loaded live={routers}>{(all) => <Routers routers={all} rateOf={routerRateOf} />}</Loaded>
      )}
    </>
  );
}

function Instances({ instances }: { instances: readonly AggregatorView[] }): VNode {
  return (
    <Card title="Replicas">
      <Table
        label="Aggregators"
        stacks
        columns={["Aggregator", "State", ">Shard set", ">Series", "Remarks"]}
      >
        {instances.map((instance) => {
          const { url, id, shardSet, error, state = "no response", series } = instance;
          return (
            <tr key={`${id} ${url}`}>
              <Program id={id} url={url} />
              <td>
                <Badge tone={error === undefined ? (state === "leader" ? "good" : "plain") : "bad"}>
                  {state}
                </Badge>
              </td>
              <td class="number">{shardSet ?? "–"}</td>
              <td class="number">{numberText(series)}</td>
              <Remarks lines={remarksOn(instance)} />
            </tr>
          );
        })}
      </Table>
    </Card>
  );
}

function remarksOn(instance: AggregatorView): readonly string[] {
  const { id = "", state, inSync, error, startProblem, storeProblem, oldRulesSeconds } = instance;
  const isFollower = state === "follower" && inSync !== undefined;
  return [
    isFollower && (inSync.includes(id) ? "In sync with the leader" : "Behind the leader"),
    error,
    startProblem,
    storeProblem,
    oldRulesSeconds !== undefined && `Without the store for ${oldRulesSeconds} s`,
  ].filter((line) => typeof line === "string");
}

function Routers(props: { routers: readonly RouterView[]; rateOf: (id: string) => string }): VNode {
  return (
    <Card
      title="Routers"
      aside={<span class="quiet">They pass each request on at once, and keep no samples</span>}
    >
      <Table label="Routers" stacks columns={["Router", "State", ">Samples a second", "Problems"]}>
        {props.routers.map(({ id, url, state, problems }) => (
          <tr key={id}>
            <Program id={id} url={url} />
            <td>
              <Badge tone={state === "routing" ? "good" : "bad"}>{state}</Badge>
            </td>
            <td class="number">{props.rateOf(id)}</td>
            <Remarks lines={problems} />
          </tr>
        ))}
      </Table>
    </Card>
  );
}

function Program({ id, url }: { id: string | undefined; url: string }): VNode {
  return (
    <td class="wide">
      <strong>{id}</strong>
      <div class="quiet">{url}</div>
    </td>
  );
}

function Remarks({ lines }: { lines: readonly string[] }): VNode {
  return (
    <td class="wide">
      {lines.map((line) => (
        <div>{line}</div>
      ))}
    </td>
  );
}
