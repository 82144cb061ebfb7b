/** The components that show health, for the pages of services and nodes. */
import type { VNode } from "preact";
import type { CatalogPage, CatalogState, CheckView, Health, HealthCounts } from "../api.ts";
import { durationText, nounFor, numberText } from "./format.ts";
import { useAction } from "./live.ts";
import { Ago, Badge, Bar, DialogButton, Failure, Figure, Notice, type Tone } from "./parts.tsx";
import type { Place } from "./place.ts";
import { type Parameters, post } from "./requests.ts";

export const healths: readonly Health[] = ["passing", "warning", "critical", "maintenance"];
export const healthTones: Readonly<Record<Health, Tone>> = {
  passing: "good",
  warning: "warn",
  critical: "bad",
  maintenance: "info",
};
/** A catalog that no quorum has confirmed for this long is shown as out of date. */
const currentMillis = 10_000;

export function HealthBadge({ health }: { health: Health }): VNode {
  return <Badge tone={healthTones[health]}>{health}</Badge>;
}

/** How many instances pass, with a bar of all their states. */
export function Passing({ counts }: { counts: HealthCounts }): VNode {
  return (
    <span class="meter">
      <Bar
        parts={healths.map((health) => [healthTones[health], counts[health]])}
        whole={sumOf(counts)}
      />
      {numberText(counts.passing)} of {numberText(sumOf(counts))}
    </span>
  );
}

/** A check's output may be a whole web page. A list shows this many characters of it. */
const causeLength = 300;

/** A failing check with its cause. Without one, everything passes. */
export function Problem({ check }: { check: CheckView | undefined }): VNode {
  if (check === undefined) return <HealthBadge health="passing" />;
  const cause = briefOf(check.output) || check.name;
  return (
    <span class="brief wraps">
      <HealthBadge health={check.health} />
      <span class="cause" title={check.output}>
        {cause.length > causeLength ? `${cause.slice(0, causeLength)}…` : cause}
      </span>
      {check.sinceMillis > 0 && (
        <span class="quiet end">
          <Ago millis={check.sinceMillis} />
        </span>
      )}
    </span>
  );
}

/** Checks, with the whole output of those that do not pass. */
export function Checks({ checks }: { checks: readonly CheckView[] }): VNode | null {
  return checks.length === 0 ? null : (
    <ul class="checks">
      {checks.map(({ name, health, probe, output, sinceMillis, by }) => (
        <li class={healthTones[health]}>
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
            <span class="quiet end">{probe}</span>
          </span>
          {output !== "" && health !== "passing" && (
            <pre title={probe && "A new output shows within a minute"}>{output}</pre>
          )}
        </li>
      ))}
    </ul>
  );
}

/** Starts or ends the maintenance of an instance, or of its whole node if `id` is empty. */
export function MaintenanceButton(props: {
  node: string;
  id: string;
  isInMaintenance: boolean;
  onChange: () => void;
}): VNode {
  const { node, id, isInMaintenance, onChange } = props;
  const ending = useAction([isInMaintenance]);
  const set = (reason: string | null): Promise<void> =>
    post("maintenance", { node, id, reason }).then(onChange);
  if (isInMaintenance)
    return (
      <>
        <Failure of={ending} />
        <button onClick={() => ending.run(() => set(null))}>
          End maintenance{id === "" && " of the node"}
        </button>
      </>
    );
  return (
    <DialogButton
      title={`Take ${id || node} out of service?`}
      verb="Start maintenance"
      onConfirm={(field) => set(field("reason"))}
    >
      <p>
        Clients no longer find {id === "" ? "any of its instances" : "it"}, until the maintenance is
        ended.
      </p>
      <label>
        Reason
        <input name="reason" maxLength={1_000} />
      </label>
    </DialogButton>
  );
}

/** Says which instances are missing because the user may not read them. */
export function LeftOut({ leftOut }: CatalogState): VNode | null {
  return leftOut === undefined ? null : (
    <Notice tone="info">
      Instances in <code>{leftOut}</code> are left out: they need the permission to read that whole
      prefix.
    </Notice>
  );
}

/** Warns that a catalog may be out of date. */
export function Unconfirmed({ ageMillis }: CatalogState): VNode | null {
  return ageMillis <= currentMillis ? null : (
    <Notice tone="bad">
      No quorum has confirmed this for {durationText(ageMillis)}. It may be out of date.
    </Notice>
  );
}

/** The number of instances or nodes in each state. Clicking one filters by that state. */
export function Counts({
  place,
  page,
  noun,
}: {
  place: Place;
  page: CatalogPage<unknown>;
  noun: string;
}): VNode {
  const chosen = place.get("health");
  const { counts } = page;
  return (
    <>
      <Unconfirmed {...page} />
      <nav class="figures" aria-label={`The ${noun}s by health`}>
        <Figure
          name={nounFor(sumOf(counts), noun)}
          link={place.with({ health: "", offset: "" })}
          isChosen={chosen === ""}
        >
          {numberText(sumOf(counts))}
        </Figure>
        {healths.map((health) => (
          <Figure
            name={health}
            tone={counts[health] > 0 ? healthTones[health] : "plain"}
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

/** The parameters of a page that select items of its list. */
export function filterOf(place: Place): Parameters {
  return { search: place.get("search"), health: place.get("health"), offset: place.get("offset") };
}

export function sumOf(counts: HealthCounts): number {
  return healths.reduce((sum, health) => sum + counts[health], 0);
}

/**
 * Shortens a check's output. That of an HTTP check begins with its URL, which would leave no room
 * for the reason.
 */
export function briefOf(output: string): string {
  return output.replace(/^HTTP [A-Z]+ \S+: (.*?) Output: ?/, "$1: ").replace(/: $/, "");
}
