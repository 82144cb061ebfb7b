/** The page "Services": all services, or the instances of one. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import type {
  CatalogPage,
  CatalogState,
  CheckView,
  Health,
  HealthCounts,
  InstanceView,
  ServiceNames,
  ServicePage,
  ServiceSummary,
} from "../api.ts";
import { durationText, numberText } from "./format.ts";
import { useAction, useLive } from "./live.ts";
import {
  Ago,
  ConfirmDialog,
  Badge,
  Bar,
  Card,
  Empty,
  Failure,
  Figure,
  Heading,
  Loaded,
  Notice,
  Pager,
  Search,
  Table,
  type Tone,
} from "./parts.tsx";
import { linkTo, type Place } from "./place.ts";
import { type Parameters, post, withQuery } from "./requests.ts";

const healths: readonly Health[] = ["passing", "warning", "critical", "maintenance"];
const tones: Readonly<Record<Health, Tone>> = {
  passing: "good",
  warning: "warn",
  critical: "bad",
  maintenance: "info",
};
/** A catalog that no quorum has confirmed for this long is shown as out of date. */
const currentMillis = 10_000;

export function ServicesPage({ place }: { place: Place }): VNode {
  const name = place.get("name");
  return name === "" ? (
    <Services place={place} />
  ) : (
    <Instances key={name} place={place} name={name} />
  );
}

function Services({ place }: { place: Place }): VNode {
  const [first, setFirst] = useState(place.get("health") === "" ? "names" : "");
  const live = useLive<CatalogPage<ServiceSummary> | ServiceNames>(
    withQuery("services", { ...filterOf(place), first }),
  );
  const hasData = live.data !== undefined;
  useEffect(() => void (hasData && setFirst("")), [hasData]);
  return (
    <>
      <Heading title="Services">
        <Search place={place} label="Search names, nodes, tags" />
      </Heading>
      {live.data && "leftOut" in live.data && <LeftOut {...live.data} />}
      <Loaded live={live}>
        {(page) =>
          "unreadInstances" in page ? (
            <Names place={place} page={page} />
          ) : sumOf(page.counts) === 0 ? (
            <Empty
              title="No service is registered"
              command={`curl -X PUT http://127.0.0.1:8500/v1/agent/service/register \\\n  -d '{"Name": "web", "Port": 8080}'`}
            >
              Register one with an agent, or start a program with <code>quoratectl run</code>.
            </Empty>
          ) : (
            <>
              <Counts place={place} page={page} />
              {page.total === 0 ? (
                <Empty title="No service matches" />
              ) : (
                <Card>
                  <Table label="Services" columns={["Service", "Passing", "Tags", "Worst check"]}>
                    {page.items.map((service) => (
                      <ServiceRow key={service.name} service={service} />
                    ))}
                  </Table>
                </Card>
              )}
              <Pager place={place} page={page} />
            </>
          )
        }
      </Loaded>
    </>
  );
}

/** Lists only the names of the services, for the second or two in which a large catalog loads. */
function Names({ place, page }: { place: Place; page: ServiceNames }): VNode {
  return (
    <>
      <p class="quiet" role="status">
        Reading the health of {numberText(page.unreadInstances)} instances…
      </p>
      <Card>
        <Table label="Services" columns={["Service", "Instances"]}>
          {page.items.map(({ name, instances }) => (
            <tr key={name}>
              <td class="name">
                <a href={linkTo("services", { name })}>{name}</a>
              </td>
              <td class="wide">{numberText(instances)}</td>
            </tr>
          ))}
        </Table>
      </Card>
      <Pager place={place} page={page} />
    </>
  );
}

function ServiceRow({
  service: { name, counts, tags, moreTags, problem },
}: {
  service: ServiceSummary;
}): VNode {
  return (
    <tr>
      <td class="name">
        <a href={linkTo("services", { name })}>{name}</a>
      </td>
      <td>
        <span class="meter">
          <Bar
            parts={healths.map((health) => [tones[health], counts[health]])}
            whole={sumOf(counts)}
          />
          {numberText(counts.passing)} of {numberText(sumOf(counts))}
        </span>
      </td>
      <td>
        <Tags tags={tags} />
        {moreTags > 0 && <span class="quiet"> +{numberText(moreTags)}</span>}
      </td>
      <td class="wide">
        {problem ? (
          <span class="brief">
            <Badge tone={tones[problem.health]}>{problem.health}</Badge>
            <span class="cut">{briefOf(problem)}</span>
            {problem.sinceMillis > 0 && (
              <span class="quiet">
                <Ago millis={problem.sinceMillis} />
              </span>
            )}
          </span>
        ) : (
          <Badge tone="good">passing</Badge>
        )}
      </td>
    </tr>
  );
}

function Instances({ place, name }: { place: Place; name: string }): VNode {
  const live = useLive<ServicePage>(withQuery("service", { name, ...filterOf(place) }));
  return (
    <>
      <Heading title={name} back={["Services", linkTo("services")]}>
        <Search place={place} label="Search instances" />
      </Heading>
      {live.data && <LeftOut {...live.data} />}
      <Loaded live={live}>
        {(page) =>
          sumOf(page.counts) === 0 ? (
            <Empty
              title={`This service has no instance${page.leftOut ? " that you may read" : ""}`}
            >
              It shows here as soon as one registers.
            </Empty>
          ) : (
            <>
              <Counts place={place} page={page} />
              {page.total === 0 && <Empty title="No instance matches" />}
              {page.items.map((each) => (
                <InstanceCard
                  key={`${each.node}/${each.id}`}
                  instance={each}
                  onChange={live.refresh}
                />
              ))}
              <Pager place={place} page={page} />
            </>
          )
        }
      </Loaded>
      {live.data && <History {...live.data} />}
    </>
  );
}

function History({ history, historyLeftOut }: ServicePage): VNode | null {
  if (historyLeftOut !== undefined)
    return (
      <p class="quiet">
        The last changes need the permission to read <code>{historyLeftOut}</code>.
      </p>
    );
  return history.length === 0 ? null : (
    <Card title="Last changes">
      <Table label="Last changes" columns={["When", "Instance", "Check", "Status", "Output"]}>
        {history.map(({ atMillis, node, id, check, status, output }) => (
          <tr>
            <td>
              <Ago millis={atMillis} />
            </td>
            <td>
              {id} <span class="quiet">{id === "" ? `node ${node}` : `on ${node}`}</span>
            </td>
            <td>{check}</td>
            <td>
              <Badge tone={status === "removed" ? "plain" : tones[status]}>{status}</Badge>
            </td>
            <td class="wide">{output}</td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}

function InstanceCard({
  instance,
  onChange,
}: {
  instance: InstanceView;
  onChange: () => void;
}): VNode {
  const { id, node, address, health, tags, meta, checks, source, maintenanceOf } = instance;
  const [isAsking, setAsking] = useState(false);
  const action = useAction();
  const setMaintenance = (reason: string | null): void =>
    action.run(async () => {
      await post("maintenance", { node, id: maintenanceOf === "node" ? "" : id, reason });
      setAsking(false);
      onChange();
    });
  const control =
    maintenanceOf === undefined ? (
      <button onClick={() => setAsking(true)}>Start maintenance</button>
    ) : (
      <button onClick={() => setMaintenance(null)}>
        End maintenance{maintenanceOf === "node" && " of the node"}
      </button>
    );
  return (
    <Card
      title={
        <>
          <Badge tone={tones[health]}>{health}</Badge> {id}
        </>
      }
      aside={instance.takesMaintenance ? control : <span class="quiet">from {source}</span>}
    >
      <div class="padded stack">
        <p class="brief wraps">
          <code>{address}</code>
          {node !== "" && <span class="quiet">on {node}</span>}
          <Tags tags={[...tags, ...Object.entries(meta).map((pair) => pair.join("="))]} />
        </p>
        {checks.length > 0 && (
          <ul class="checks">
            {checks.map((check) => (
              <CheckRow check={check} />
            ))}
          </ul>
        )}
        {!isAsking && <Failure of={action} />}
      </div>
      {isAsking && (
        <ConfirmDialog
          title={`Take ${id} out of service?`}
          verb="Start maintenance"
          action={action}
          onConfirm={(field) => setMaintenance(field("reason"))}
          onClose={() => setAsking(false)}
        >
          <p>Clients no longer find it, until the maintenance is ended.</p>
          <label>
            Reason
            <input name="reason" maxLength={1_000} />
          </label>
        </ConfirmDialog>
      )}
    </Card>
  );
}

function CheckRow({
  check: { name, health, probe, output, sinceMillis, by },
}: {
  check: CheckView;
}): VNode {
  return (
    <li class={tones[health]}>
      <span class="brief wraps">
        <strong>{name}</strong>
        <span class="quiet">
          {health}
          {sinceMillis > 0 && (
            <>
              , changed <Ago millis={sinceMillis} />
            </>
          )}
          {by !== "" && ` by ${by}`}
        </span>
        <span class="quiet">{probe}</span>
      </span>
      {output !== "" && health !== "passing" && <pre>{output}</pre>}
    </li>
  );
}

function LeftOut({ leftOut }: CatalogState): VNode | null {
  return leftOut === undefined ? null : (
    <Notice tone="info">
      Instances in <code>{leftOut}</code> are left out: they need the permission to read that whole
      prefix.
    </Notice>
  );
}

/** The number of instances in each state. Clicking one filters by that state. */
function Counts({
  place,
  page: { counts, ageMillis },
}: {
  place: Place;
  page: CatalogPage<unknown>;
}): VNode {
  const chosen = place.get("health");
  return (
    <>
      {ageMillis > currentMillis && (
        <Notice tone="bad">
          No quorum has confirmed this for {durationText(ageMillis)}. It may be out of date.
        </Notice>
      )}
      <nav class="figures" aria-label="Instances by health">
        <Figure
          name="instances"
          link={place.with({ health: "", offset: "" })}
          isChosen={chosen === ""}
        >
          {numberText(sumOf(counts))}
        </Figure>
        {healths.map((health) => (
          <Figure
            name={health}
            tone={counts[health] > 0 ? tones[health] : "plain"}
            link={place.with({ health, offset: "" })}
            isChosen={chosen === health}
          >
            {numberText(counts[health])}
          </Figure>
        ))}
      </nav>
    </>
  );
}

function Tags({ tags }: { tags: readonly string[] }): VNode {
  return (
    <span class="tags">
      {tags.map((tag) => (
        <span title={tag}>{tag}</span>
      ))}
    </span>
  );
}

function filterOf(place: Place): Parameters {
  return { search: place.get("search"), health: place.get("health"), offset: place.get("offset") };
}

function sumOf(counts: HealthCounts): number {
  return healths.reduce((sum, health) => sum + counts[health], 0);
}

/**
 * Shortens a check's output. That of an HTTP check begins with its URL, which would leave no room for
 * the reason.
 */
function briefOf({ name, output }: CheckView): string {
  return output.replace(/^HTTP [A-Z]+ \S+: (.*?) Output: ?/, "$1: ").replace(/: $/, "") || name;
}
