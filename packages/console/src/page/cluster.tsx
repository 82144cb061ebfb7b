/** The page "Cluster": members, the doctor's findings, and users. */
import type { VNode } from "preact";
import type { AccessView, ClusterView, Diagnosis, MemberFigures, MemberView } from "../api.ts";
import { bytesText, durationText, numberText } from "./format.ts";
import { useLive } from "./live.ts";
import {
  Ago,
  Badge,
  Bar,
  Card,
  Empty,
  Figure,
  Heading,
  Loaded,
  Notice,
  Table,
  Tabs,
  type Tone,
} from "./parts.tsx";
import type { Place } from "./place.ts";

const tones: Readonly<Record<MemberView["state"], Tone>> = {
  leader: "good",
  follower: "plain",
  learner: "info",
  "no leader": "bad",
  "not reached": "warn",
  down: "bad",
};
const expiresSoonMillis = 30 * 86_400_000;

export function ClusterPage({ place }: { place: Place }): VNode {
  const view = place.get("view");
  return (
    <>
      <Heading title="Cluster" />
      <Tabs place={place} views={{ "": "Members", doctor: "Doctor", users: "Users and roles" }} />
      {view === "users" ? <Users /> : view === "doctor" ? <Doctor /> : <Members />}
    </>
  );
}

function Members(): VNode {
  const live = useLive<ClusterView>("cluster", { pauseMillis: 2_000 });
  return (
    <Loaded live={live}>
      {({ members, tolerance: { failures }, problem }) => {
        const running = members.filter(({ state }) => state !== "down").length;
        const leader = members.find(({ state }) => state === "leader");
        const hasLeader = members.some(({ state }) => state === "leader" || state === "follower");
        const { metrics } = leader ?? members.find((each) => each.metrics) ?? {};
        const isUnknown = metrics === undefined || hasLeader;
        return (
          <>
            {problem !== undefined && (
              <Notice tone="bad">Cannot list the members: {problem}</Notice>
            )}
            <div class="figures">
              <Figure
                name="members running"
                tone={metrics === undefined ? "plain" : running === members.length ? "good" : "bad"}
              >
                {metrics === undefined ? "unknown" : `${running} of ${members.length}`}
              </Figure>
              <Figure
                name="failures tolerated"
                tone={failures === 0 && members.length > 1 ? "bad" : "plain"}
              >
                {failures ?? "unknown"}
              </Figure>
              <Figure name="leader" tone={leader || isUnknown ? "plain" : "bad"}>
                {leader?.name ?? (isUnknown ? "unknown" : "none")}
              </Figure>
              <Figure name="keys">{numberText(metrics?.keys)}</Figure>
              <Figure name="revision">{numberText(metrics?.revision)}</Figure>
            </div>
            <div class="grid">
              {members.map((member) => (
                <Member key={member.id} member={member} />
              ))}
            </div>
          </>
        );
      }}
    </Loaded>
  );
}

function Member({
  member: { id, name, clientUrls, state, error, lagEntries, metrics },
}: {
  member: MemberView;
}): VNode {
  return (
    <Card title={name || "not started"} aside={<Badge tone={tones[state]}>{state}</Badge>}>
      <div class="padded stack">
        {error !== undefined && <Notice tone={tones[state]}>{error}</Notice>}
        <dl class="rows">
          <div>
            <dt>Id</dt>
            <dd>
              <code>{id}</code>
            </dd>
          </div>
          <div>
            <dt>Address</dt>
            <dd>
              {clientUrls.map((url) => (
                <div>
                  {/^https?:\/\//.test(url) ? <a href={`${url}/console/#/cluster`}>{url}</a> : url}
                </div>
              ))}
            </dd>
          </div>
          {metrics && <Figures metrics={metrics} lagEntries={lagEntries} />}
        </dl>
      </div>
    </Card>
  );
}

function Figures({
  metrics,
  lagEntries,
}: {
  metrics: MemberFigures;
  lagEntries: number | undefined;
}): VNode {
  const {
    version,
    sizeBytes = 0,
    sizeInUseBytes,
    quotaBytes,
    alarms,
    backups,
    certificates,
  } = metrics;
  return (
    <>
      <div>
        <dt>Version</dt>
        <dd>{version ?? "–"}</dd>
      </div>
      <div>
        <dt>Lag</dt>
        <dd>
          {numberText(lagEntries)} {lagEntries === 1 ? "entry" : "entries"}
        </dd>
      </div>
      <div>
        <dt>Space</dt>
        <dd>
          {bytesText(sizeBytes)}
          {quotaBytes !== undefined && ` of ${bytesText(quotaBytes)}`}
          {quotaBytes !== undefined && (
            <Bar
              parts={[[sizeBytes > 0.8 * quotaBytes ? "bad" : "info", sizeBytes]]}
              whole={quotaBytes}
            />
          )}
          <div class="quiet">{bytesText(sizeInUseBytes)} in use</div>
        </dd>
      </div>
      <div>
        <dt>Alarms</dt>
        <dd>
          {alarms.length === 0 ? "none" : alarms.map((alarm) => <Badge tone="bad">{alarm}</Badge>)}
        </dd>
      </div>
      <div>
        <dt>Backups</dt>
        <dd>
          {backups === undefined ? (
            <>
              none; see Quorate's <code>--backup-dir</code>
            </>
          ) : (
            <>
              {backups.lastAtMillis === undefined ? (
                "none yet"
              ) : (
                <Ago millis={backups.lastAtMillis} />
              )}
              , every {durationText(backups.intervalMillis)}{" "}
              {backups.failures > 0 && <Badge tone="bad">{backups.failures} failed</Badge>}
            </>
          )}
        </dd>
      </div>
      <div>
        <dt>Certificates</dt>
        <dd>
          {certificates.length === 0 && "none"}
          {certificates.map(({ listener, usage, expiresAtMillis }) => (
            <div>
              {listener} port, {usage}:{" "}
              <Badge tone={expiresAtMillis - Date.now() < expiresSoonMillis ? "bad" : "plain"}>
                {expiresAtMillis < Date.now() ? "expired" : "expires"}{" "}
                <Ago millis={expiresAtMillis} />
              </Badge>
            </div>
          ))}
        </dd>
      </div>
    </>
  );
}

function Doctor(): VNode {
  const live = useLive<Diagnosis>("doctor", { pauseMillis: 15_000 });
  const severities = { critical: "bad", warning: "warn", notice: "info" } as const;
  return (
    <Loaded live={live}>
      {({ findings, checked, unchecked }) => (
        <>
          {findings.every(({ severity }) => severity === "notice") && (
            <Notice tone="good">
              Found no problems
              {unchecked.some(({ what }) => what !== "backups") && " in what was checked"}.
            </Notice>
          )}
          {findings.map(({ severity, summary, details, steps }) => (
            <Card
              title={
                <>
                  <Badge tone={severities[severity]}>{severity}</Badge> {summary}
                </>
              }
            >
              <div class="padded stack">
                {details.map((detail) => (
                  <p>{detail}</p>
                ))}
                {steps.map(({ text, commands }) => (
                  <>
                    <p>{text}</p>
                    {commands.length > 0 && <pre>{commands.join("\n")}</pre>}
                  </>
                ))}
              </div>
            </Card>
          ))}
          <p class="quiet">Checked: {checked.join(", ") || "nothing"}.</p>
          {unchecked.map(({ what, why }) => (
            <p class="quiet">
              Not checked: {what}: {why}.
            </p>
          ))}
        </>
      )}
    </Loaded>
  );
}

function Users(): VNode {
  const live = useLive<AccessView>("users", { pauseMillis: 5_000 });
  return (
    <Loaded live={live}>
      {({ isEnabled, users, roles }) => (
        <>
          {!isEnabled && (
            <Empty
              title="Authentication is off"
              command={
                "quoratectl user add root\nquoratectl user grant-role root root\nquoratectl auth enable"
              }
            >
              Anyone who reaches a member can read and write everything. To change that:
            </Empty>
          )}
          {users.length > 0 && (
            <Card title="Users">
              <Table label="Users" columns={["User", "Roles"]}>
                {users.map(({ name, roles: granted }) => (
                  <tr>
                    <td class="name">{name}</td>
                    <td class="wide">{granted.join(", ") || <span class="quiet">none</span>}</td>
                  </tr>
                ))}
              </Table>
            </Card>
          )}
          {roles.length > 0 && (
            <Card title="Roles">
              <Table label="Roles" columns={["Role", "Permissions"]}>
                {roles.map(({ name, permissions }) => (
                  <tr>
                    <td class="name">{name}</td>
                    <td class="wide">
                      {permissions.length === 0 ? (
                        <span class="quiet">none</span>
                      ) : (
                        permissions.map(({ allows, keys }) => (
                          <div>
                            {allows} <code>{keys}</code>
                          </div>
                        ))
                      )}
                    </td>
                  </tr>
                ))}
              </Table>
            </Card>
          )}
        </>
      )}
    </Loaded>
  );
}
