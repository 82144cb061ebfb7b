/** The page "Cluster": the members, and a backup to download. */
import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { ClusterView, MemberFigures, MemberView } from "../api.ts";
import { bytesText, durationText, nounFor, numberText } from "./format.ts";
import { useAction, useLive } from "./live.ts";
import {
  Ago,
  Badge,
  Bar,
  Card,
  Failure,
  Figure,
  Heading,
  Loaded,
  Notice,
  type Tone,
} from "./parts.tsx";
import { download } from "./requests.ts";

const tones: Readonly<Record<MemberView["state"], Tone>> = {
  leader: "good",
  follower: "plain",
  learner: "info",
  "no leader": "bad",
  "slow to respond": "info",
  "not reached": "warn",
  down: "bad",
};
const expiresSoonMillis = 30 * 86_400_000;

export function ClusterPage(): VNode {
  return (
    <>
      <Heading title="Cluster" />
      <Members />
      <Backup />
    </>
  );
}

function Backup(): VNode {
  const action = useAction<string | undefined>();
  const [bytes, setBytes] = useState(0);
  const running = useRef<AbortController | undefined>(undefined);
  useEffect(() => () => running.current?.abort(), []);
  const start = (): void =>
    action.run(async () => {
      const { signal } = (running.current = new AbortController());
      setBytes(0);
      return await download("backup", signal, setBytes).catch((error: unknown) => {
        if (!signal.aborted) throw error;
        return undefined;
      });
    });
  return (
    <Card
      title="Backup"
      aside={
        action.isBusy ? (
          <button onClick={() => running.current?.abort()}>Cancel</button>
        ) : (
          <button onClick={start}>Download a backup</button>
        )
      }
    >
      <div class="padded stack">
        <p class="quiet">
          A copy of the data of the member that serves this page: every key, and the users with the
          hashes of their passwords. Only root may download it. Keep it as secret as the store.
        </p>
        {action.isBusy ? (
          <p role="status">Received {bytesText(bytes)}. Stay on this page…</p>
        ) : (
          <Failure of={action} />
        )}
        {!action.isBusy && action.result !== undefined && (
          <Notice tone="good">
            Downloaded {bytesText(bytes)}. To check the file, run{" "}
            <code>quoratectl snapshot status {action.result}</code>
          </Notice>
        )}
      </div>
    </Card>
  );
}

/** How many of the members run, or a dash while that is unknown. */
export function MembersRunning({
  cluster,
  link,
}: {
  cluster: ClusterView | undefined;
  link?: string;
}): VNode {
  const members = cluster?.members ?? [];
  const running = members.filter(({ state }) => state !== "down").length;
  const isKnown = members.some(({ metrics }) => metrics !== undefined);
  return (
    <Figure
      name="members running"
      tone={isKnown ? (running === members.length ? "good" : "bad") : "plain"}
      link={link}
    >
      {isKnown ? `${running} of ${members.length}` : "–"}
    </Figure>
  );
}

function Members(): VNode {
  const live = useLive<ClusterView>("cluster", { pauseMillis: 2_000 });
  return (
    <Loaded live={live}>
      {({ members, tolerance: { failures }, problem }) => {
        const leader = members.find(({ state }) => state === "leader");
        const hasLeader = members.some(({ state }) => state === "leader" || state === "follower");
        const { metrics } = leader ?? members.find((each) => each.metrics) ?? {};
        const isUnknown = metrics === undefined || hasLeader;
        // A browser that came through `quoratectl console` or a proxy may lack a certificate or a
        // route.
        const isDirect = members.some(({ clientUrls }) =>
          clientUrls.some((url) => URL.parse(url)?.origin === location.origin),
        );
        return (
          <>
            {problem !== undefined && (
              <Notice tone="bad">Cannot list the members: {problem}</Notice>
            )}
            <div class="figures">
              <MembersRunning cluster={live.data} />
              <Figure
                name={`${nounFor(failures, "failure")} tolerated`}
                tone={failures === 0 && members.length > 1 ? "bad" : "plain"}
              >
                {failures ?? "unknown"}
              </Figure>
              <Figure name="leader" tone={leader || isUnknown ? "plain" : "bad"}>
                {leader?.name ?? (isUnknown ? "unknown" : "none")}
              </Figure>
              <Figure name={nounFor(metrics?.keys, "key")}>{numberText(metrics?.keys)}</Figure>
              <Figure name="revision">{numberText(metrics?.revision)}</Figure>
            </div>
            <div class="grid">
              {members.map((member) => (
                <Member
                  key={member.id}
                  member={member}
                  isLinked={isDirect && member.state !== "down"}
                />
              ))}
            </div>
          </>
        );
      }}
    </Loaded>
  );
}

function Member({
  member: { id, name, clientUrls, state, error, lagEntries, metrics, readAtMillis },
  isLinked,
}: {
  member: MemberView;
  isLinked: boolean;
}): VNode {
  return (
    <Card title={name || "not started"} aside={<Badge tone={tones[state]}>{state}</Badge>}>
      <div class="padded stack">
        {error !== undefined && <Notice tone={tones[state]}>{error}</Notice>}
        {state === "slow to respond" && (
          <p class="quiet">Still waiting for its metrics. Its host, or this one, may be busy.</p>
        )}
        {readAtMillis !== undefined && (
          <p class="quiet">
            It is slow to respond. This is what it reported <Ago millis={readAtMillis} />.
          </p>
        )}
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
                  {isLinked && /^https?:\/\//.test(url) ? (
                    <a href={`${url}/console/#/cluster`}>{url}</a>
                  ) : (
                    url
                  )}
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
          {lagEntries === undefined
            ? "–"
            : `${numberText(lagEntries)} ${lagEntries === 1 ? "entry" : "entries"}`}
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
