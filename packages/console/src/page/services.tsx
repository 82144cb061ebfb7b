/** The page "Services": all services, or the instances of one. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import type {
  CatalogPage,
  InstanceView,
  ServiceNames,
  ServicePage,
  ServiceSummary,
} from "../api.ts";
import { numberText } from "./format.ts";
import {
  Checks,
  Counts,
  filterOf,
  HealthBadge,
  LeftOut,
  MaintenanceButton,
  Passing,
  Problem,
  sumOf,
} from "./health.tsx";
import { useLive } from "./live.ts";
import {
  Card,
  DialogButton,
  Empty,
  Heading,
  Loaded,
  Pager,
  Search,
  Table,
  Tabs,
  Tags,
} from "./parts.tsx";
import { linkTo, type Place } from "./place.ts";
import { post, withQuery } from "./requests.ts";
import { ServiceHistory } from "./service-history.tsx";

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
              <Counts place={place} page={page} noun="instance" />
              {page.total === 0 ? (
                <Empty title="No service matches" />
              ) : (
                <Card>
                  <ServiceTable services={page.items} />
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

/** Services with their health and the reason why they fail. */
export function ServiceTable({ services }: { services: readonly ServiceSummary[] }): VNode {
  return (
    <Table label="Services" columns={["Service", "Passing", "Tags", "Worst check"]} stacks>
      {services.map(({ name, counts, tags, moreTags, problem }) => (
        <tr key={name}>
          <td class="name">
            <a href={linkTo("services", { name })}>{name}</a>
          </td>
          <td class="bare">
            <Passing counts={counts} />
          </td>
          <td class="optional">
            <Tags tags={tags} />
            {moreTags > 0 && <span class="quiet"> +{numberText(moreTags)}</span>}
          </td>
          <td class={problem ? "wide bare" : "wide optional"}>
            <Problem check={problem} />
          </td>
        </tr>
      ))}
    </Table>
  );
}

function Instances({ place, name }: { place: Place; name: string }): VNode {
  const isHistory = place.get("view") === "history";
  const filter = isHistory ? { search: place.get("search") } : filterOf(place);
  const live = useLive<ServicePage>(withQuery("service", { name, ...filter }));
  return (
    <>
      <Heading title={name} back={["Services", linkTo("services")]}>
        <Search place={place} label="Search instances" />
      </Heading>
      <Tabs place={place} views={{ "": "Instances", history: "History" }} />
      {live.data && <LeftOut {...live.data} />}
      <Loaded live={live}>
        {(page) =>
          isHistory ? (
            <ServiceHistory page={page} />
          ) : sumOf(page.counts) === 0 ? (
            <Empty
              title={`This service has no instance${page.leftOut ? " that you may read" : ""}`}
            >
              It shows here as soon as one registers. "History" has those that were removed.
            </Empty>
          ) : (
            <>
              <Counts place={place} page={page} noun="instance" />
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
    </>
  );
}

interface InstanceProps {
  readonly instance: InstanceView;
  onChange(): void;
}

function InstanceCard({ instance, onChange }: InstanceProps): VNode {
  const { id, node, address, health, tags, meta, weights, checks, source, maintenanceOf } =
    instance;
  return (
    <Card
      title={
        <>
          <HealthBadge health={health} /> {id}
        </>
      }
      aside={
        <>
          {instance.takesWeights && <WeightsButton instance={instance} onChange={onChange} />}
          {instance.takesMaintenance ? (
            <MaintenanceButton
              node={node}
              id={maintenanceOf === "node" ? "" : id}
              isInMaintenance={maintenanceOf !== undefined}
              onChange={onChange}
            />
          ) : (
            <span class="quiet">from {source}</span>
          )}
        </>
      }
    >
      <div class="padded stack">
        <p class="brief wraps">
          <code>{address}</code>
          {node !== "" && (
            <span class="quiet">
              on {instance.hasNode ? <a href={linkTo("nodes", { name: node })}>{node}</a> : node}
            </span>
          )}
          <span class="quiet">
            weight {numberText(weights.passing)}
            {weights.warning !== weights.passing &&
              `, or ${numberText(weights.warning)} in warning`}
          </span>
          <Tags tags={[...tags, ...Object.entries(meta).map((pair) => pair.join("="))]} />
        </p>
        <Checks checks={checks} />
      </div>
    </Card>
  );
}

function WeightsButton({ instance: { node, id, weights }, onChange }: InstanceProps): VNode {
  return (
    <DialogButton
      text="Weights"
      title={`Weights of ${id}`}
      verb="Save"
      onConfirm={(field) => {
        const passing = Number(field("passing"));
        const warning = Number(field("warning"));
        return post("weights", { node, id, passing, warning }).then(onChange);
      }}
    >
      <p>
        Clients that follow weights send each instance traffic in proportion to them. They last
        until the instance registers again, as when its program restarts or its service file is
        reloaded.
      </p>
      <div class="fields">
        <label>
          While passing
          <input
            name="passing"
            type="number"
            required
            min={1}
            max={65_535}
            defaultValue={weights.passing}
          />
        </label>
        <label>
          In warning
          <input
            name="warning"
            type="number"
            required
            min={0}
            max={65_535}
            defaultValue={weights.warning}
          />
        </label>
      </div>
    </DialogButton>
  );
}
