/**
 * Troubles that last until the [doctor](../witnesses/doctor.ts) names them. Then they are mended.
 */
import { randomBytes } from "node:crypto";
import { type Day, diskBytes } from "../day.ts";
import { addressOf, operator } from "../hosts.ts";
import { now } from "../journal.ts";
import { between } from "../network.ts";
import { quotaBytes } from "../platform.ts";
import { examinationsAfter, namedWithinMillis, names, type Symptom } from "../witnesses/doctor.ts";
import { distance } from "./distance.ts";
import { leaveRoom } from "./full-disk.ts";
import { restart, type Trouble, wait } from "./trouble.ts";

/** Causes a trouble, calls `last`, and mends it. */
type Cause = (day: Day, host: string, last: () => Promise<void>) => Promise<void>;

const killed: Cause = (day, host, last) => restart(day, [host], "SIGKILL", last);

const suspended: Cause = async (day, host, last) => {
  day.programOf(host).signal("SIGSTOP");
  await last();
  day.programOf(host).signal("SIGCONT");
};

const cutOff: Cause = async (day, host, last) => {
  using _cut = day.network.shape(between([host], day.hosts.members), { loss: 1 });
  await last();
};

const majorityKilled: Cause = (day, _host, last) =>
  restart(day, day.hosts.members.slice(1), "SIGKILL", last);

const diskAlmostFull: Cause = async (day, host, last) => {
  leaveRoom(day.diskOf(host), 100);
  await last();
  day.diskOf(host).resize(diskBytes);
};

const wrongClock: Cause = async (day, host, last) => {
  day.setClock(host, 90);
  await last();
  day.setClock(host, 0);
};

const farApart: Cause = async (day, _host, last) => {
  using _far = distance(450, 0).apply(day);
  await last();
};

const overQuota: Cause = async (day, _host, last) => {
  await using root = day.connect();
  const value = randomBytes(512 * 1024);
  // The puts fail once the alarm is raised.
  for (let bytes = 0; bytes < 2 * quotaBytes; bytes += value.length)
    await root.put("filler", value).catch(() => undefined);
  await last();
  const { revision } = await root.delete("filler");
  await day.quoratectl(["compact", String(revision), "--physical", "--yes"]);
  await day.quoratectl(["defrag", "--cluster"]);
  await day.quoratectl(["alarm", "disarm"]);
};

/** The user of a host's program loses its roles, and the program is restarted. */
const withoutRoles: Cause = async (day, host, last) => {
  await using root = day.connect();
  const program = day.programOf(host);
  const { users } = await root.auth.userList({});
  const user = users.find((each) => [program.name, `${program.name}@${host}`].includes(each)) ?? "";
  const { roles } = await root.auth.userGet({ name: user });
  await program.stop("SIGTERM");
  for (const role of roles) await root.auth.userRevokeRole({ name: user, role });
  program.start();
  await last();
  for (const role of roles) await root.auth.userGrantRole({ user, role });
  await day.probe(host, "/readyz");
};

export const lastingTroubles: Readonly<Record<string, Trouble>> = {
  "dead-member": lasting("members", "is killed", killed, "member-down"),
  "suspended-member": lasting("members", "is suspended", suspended, "no-fault-tolerance", () => ""),
  "lonely-member": lasting("members", "loses the other members", cutOff, "member-cut-off"),
  "dead-majority": lasting("members", "sees a majority die", majorityKilled, "no-quorum", () => ""),
  "small-disk": lasting("members", "has 100 MiB of room", diskAlmostFull, "disk-full"),
  "wrong-clock": lasting("members", "is 90 s ahead", wrongClock, "clocks-differ"),
  "far-sites": lasting("members", "is 450 ms from the others", farApart, "members-far-apart"),
  "over-quota": lasting("members", "is over its quota", overQuota, "quota-exceeded", () => ""),
  "dead-agent": lasting("clients", "loses its agent", killed, "agent-down"),
  "lonely-agent": lasting("clients", "reaches no member", cutOff, "agent-down"),
  "denied-agent": lasting(
    "clients",
    "loses its roles",
    withoutRoles,
    "program-lacks-permissions",
    addressOf,
  ),
  "dead-aggregator": lasting("aggregators", "is killed", killed, "aggregator-down"),
  "lonely-aggregator": lasting(
    "aggregators",
    "reaches no member",
    cutOff,
    "aggregator-old-rules",
    (host) => `"${host}": it has not heard from the store`,
  ),
  "denied-aggregator": lasting(
    "aggregators",
    "loses its roles",
    withoutRoles,
    "program-lacks-permissions",
    addressOf,
  ),
};

function lasting(
  group: "members" | "clients" | "aggregators",
  says: string,
  cause: Cause,
  code: string,
  mentionOf: (host: string) => string = JSON.stringify,
): Trouble {
  return (random, hosts) => {
    const host = random.pick(hosts[group]);
    const symptom = { code, mentions: mentionOf(host) };
    return {
      says: `${host} ${says}, until the doctor finds ${code}`,
      play: async (day) => {
        await cause(day, host, () => untilNamed(day, symptom));
        const mended = now();
        await day.until(`the doctor to stop finding ${code}`, async () => {
          await wait(0.5);
          const last = examinationsAfter(day.journal, mended).at(-1);
          if (last === undefined || names(last, symptom)) throw new Error(last?.findings.join());
        });
      },
    };
  };
}

async function untilNamed({ journal }: Day, symptom: Symptom): Promise<void> {
  journal.note(operator, "lasts", symptom);
  for (const begin = now(); now() < begin + namedWithinMillis; await wait(0.5))
    if (examinationsAfter(journal, begin).some((each) => names(each, symptom))) return;
}
