/** The page "Overview": what needs attention now, and the last hour. */
import type { SeriesCounts } from "@quorate/placement";
import type { VNode } from "preact";
import type {
  CatalogPage,
  ClusterView,
  Costs,
  Diagnosis,
  HealthCounts,
  NodeSummary,
  ReadersView,
  ServiceSummary,
} from "../api.ts";
import { MembersRunning } from "./cluster.tsx";
import { counted, nounFor, numberText } from "./format.ts";
import { sumOf, Unconfirmed } from "./health.tsx";
import { LastHour } from "./last-hour.tsx";
import { type Live, useLive } from "./live.ts";
import { Ago, Badge, Card, Figure, Heading, Loaded, Notice } from "./parts.tsx";
import { linkTo } from "./place.ts";
import { costsUrl, SavingsFigure } from "./savings.tsx";
import { ServiceTable } from "./services.tsx";

const severities = { critical: "bad", warning: "warn", notice: "info" } as const;
const shownServices = 5;

export function OverviewPage(): VNode {
  const cluster = useLive<ClusterView>("cluster", { pauseMillis: 5_000 });
  const services = useLive<CatalogPage<ServiceSummary>>("services", { pauseMillis: 3_000 });
  const nodes = useLive<CatalogPage<NodeSummary>>("nodes", { pauseMillis: 3_000 });
  const doctor = useLive<Diagnosis>("doctor", { pauseMillis: 15_000, isScan: true });
  const series = useLive<SeriesCounts | null>("counts", { pauseMillis: 5_000 });
  const costs = fresh(useLive<Costs | null>(costsUrl, { pauseMillis: 3_000, isScan: true }));
  const readers = fresh(
    useLive<ReadersView>("rules/readers", { pauseMillis: 5_000, isScan: true }),
  );
  const broken = new Set(
    readers?.conflicts.flatMap((each) =>
      each.isPartial ? [] : each.losses.flatMap((loss) => loss.readers),
    ),
  );
  // A figure is left blank, rather than kept, when its request has failed.
  const members = fresh(cluster);
  const catalog = fresh(services);
  const hosts = fresh(nodes);
  const counts = fresh(series);
  const failing =
    catalog?.items.filter(({ counts: { critical, warning } }) => critical + warning > 0) ?? [];
  // The doctor's findings are older than the figures, and leave out services that still get
  // traffic.
  const isTroubled =
    failing.length > 0 ||
    (hosts !== undefined && hosts.counts.critical + hosts.counts.warning > 0) ||
    members?.members.some(({ state }) => state === "down") === true;
  const problem = [cluster, services, nodes].find(
    ({ error }) => error && error.status !== 403,
  )?.error;
  return (
    <>
      <Heading title="Overview" />
      {problem && <Notice tone="bad">{problem.message}</Notice>}
      {catalog && <Unconfirmed {...catalog} />}
      <nav class="figures" aria-label="Summary">
        <MembersRunning cluster={members} link={linkTo("cluster")} />
        <PassingFigure noun="nodes" counts={hosts?.counts} link={linkTo("nodes")} />
        <PassingFigure noun="instances" counts={catalog?.counts} link={linkTo("services")} />
        <Figure name={nounFor(catalog?.total, "service")} link={linkTo("services")}>
          {numberText(catalog?.total)}
        </Figure>
        <Figure name="keys" link={linkTo("keys")}>
          {numberText(members?.members.find(({ state }) => state === "leader")?.metrics?.keys)}
        </Figure>
        {(counts || costs) && (
          <SavingsFigure costs={costs} active={counts?.series} price={readers?.price} />
        )}
      </nav>
      {broken.size > 0 && (
        <Notice tone="warn">
          Rules break {counted(broken.size, "known reader")} of metrics.{" "}
          <a href={linkTo("savings")}>See the conflicts</a>
        </Notice>
      )}
      <Maintenance nodes={hosts?.counts} instances={catalog?.counts} />
      <Findings live={doctor} isTroubled={isTroubled} />
      {failing.length > 0 && (
        <Card title="Failing services" aside={<a href={linkTo("services")}>All services</a>}>
          <ServiceTable services={failing.slice(0, shownServices)} />
        </Card>
      )}
      <LastHour series={counts ?? undefined} />
    </>
  );
}

function fresh<Data>({ data, error }: Live<Data>): Data | undefined {
  return error === undefined ? data : undefined;
}

function PassingFigure({
  noun,
  counts,
  link,
}: {
  noun: string;
  counts: HealthCounts | undefined;
  link: string;
}): VNode {
  const { passing = 0, warning = 0, critical = 0, maintenance = 0 } = counts ?? {};
  const calm = maintenance > 0 ? "info" : passing > 0 ? "good" : "plain";
  const tone = critical > 0 ? "bad" : warning > 0 ? "warn" : calm;
  return (
    <Figure name={`${noun} passing`} tone={tone} link={link}>
      {counts === undefined ? "–" : `${numberText(passing)} of ${numberText(sumOf(counts))}`}
    </Figure>
  );
}

/** Maintenance is no problem for the doctor, but it takes instances out of service. */
function Maintenance(
  counts: Record<"nodes" | "instances", HealthCounts | undefined>,
): VNode | null {
  const nodes = counts.nodes?.maintenance ?? 0;
  const instances = counts.instances?.maintenance ?? 0;
  if (nodes + instances === 0) return null;
  const filter = { health: "maintenance" };
  return (
    <Notice tone="info">
      In maintenance, and not found by clients:{" "}
      {nodes > 0 && <a href={linkTo("nodes", filter)}>{counted(nodes, "node")}</a>}
      {nodes > 0 && instances > 0 && " and "}
      {instances > 0 && <a href={linkTo("services", filter)}>{counted(instances, "instance")}</a>}.
    </Notice>
  );
}

function Findings({ live, isTroubled }: { live: Live<Diagnosis>; isTroubled: boolean }): VNode {
  if (live.data === undefined && live.error === undefined)
    return (
      <Card title="The doctor is examining the cluster…">
        <p class="padded quiet" role="status">
          {live.isLate ? "A member, an aggregator or this host is slow to respond." : "Loading…"}
        </p>
      </Card>
    );
  // A slow examination is no fault, and the card says how old the last one is.
  return (
    <Loaded live={{ ...live, isLate: false }}>
      {({ findings, checked, unchecked }) => {
        const problems = findings.filter(({ severity }) => severity !== "notice").length;
        const isPartial = unchecked.some(({ what }) => what !== "backups");
        return (
          <Card
            title={
              problems > 0
                ? `The doctor found ${counted(problems, "problem")}`
                : `The doctor found no ${isTroubled ? "other " : ""}problems${isPartial ? " in what it could check" : ""}`
            }
            aside={
              <span class="quiet">
                <Ago millis={live.atMillis} />
              </span>
            }
          >
            <div class="findings">
              {findings.map((finding) => (
                <Finding key={finding.summary} {...finding} />
              ))}
              <details class="quiet">
                <summary>
                  Checked: {checked.join(", ") || "nothing"}.
                  {unchecked.length > 0 &&
                    ` Not checked: ${unchecked.length === 1 ? unchecked[0]?.what : counted(unchecked.length, "part")}.`}
                </summary>
                <div class="stack">
                  {unchecked.map(({ what, why }) => (
                    <p>
                      Not checked: {what}: {why}.
                    </p>
                  ))}
                  <p>
                    The doctor has your permissions. <code>quoratectl doctor</code> shows the same
                    in a terminal.
                  </p>
                </div>
              </details>
            </div>
          </Card>
        );
      }}
    </Loaded>
  );
}

/** A finding, which opens to its details and remedy. */
function Finding({ severity, summary, details, steps }: Diagnosis["findings"][number]): VNode {
  return (
    <details>
      <summary>
        <Badge tone={severities[severity]}>{severity}</Badge> {summary}
        {details[0] !== undefined && (
          <span class="quiet subject">
            {details[0]}
            {details.length > 1 && ` (and ${details.length - 1} more)`}
          </span>
        )}
      </summary>
      <div class="stack">
        {details.map((detail) => (
          <p class="quiet">{detail}</p>
        ))}
        {steps.map(({ text, commands }) => (
          <>
            <p>{text}</p>
            {commands.length > 0 && <pre>{commands.join("\n")}</pre>}
          </>
        ))}
      </div>
    </details>
  );
}
