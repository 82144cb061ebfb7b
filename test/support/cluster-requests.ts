/** What an operator asks of a cluster that runs in processes. */
import { connect, EtcdError } from "@quorate/client";
import type { ClusterProcesses } from "./cluster-processes.ts";
import { until } from "./deadline.ts";
import type { MemberProcess } from "./member-process.ts";

const waitMillis = 120_000;
const attemptMillis = 2_000;

type Status = Awaited<ReturnType<ReturnType<typeof connect>["maintenance"]["status"]>>;

/** What a member says of itself. */
export async function statusOf(member: MemberProcess): Promise<Status> {
  await using client = connect({ endpoints: [member.endpoint] });
  return await client.maintenance.status({}, { deadlineMillis: attemptMillis });
}

/** Waits until one of the members that run leads, and returns it. */
export async function leaderOf({
  members,
}: Pick<ClusterProcesses, "members">): Promise<MemberProcess> {
  return until(waitMillis, "a leader", async () => {
    for (const member of members) {
      if (!member.isRunning) continue;
      const status = await statusOf(member).catch(() => undefined);
      if (status !== undefined && status.leader === status.header?.memberId) return member;
    }
    return undefined;
  });
}

/** Writes a few values through any of these members, however long that takes. */
export async function write(
  members: readonly MemberProcess[],
  count = 1,
  valueBytes = 10,
): Promise<void> {
  await using client = connect({ endpoints: members.map(({ endpoint }) => endpoint) });
  for (let written = 0; written < count; written += 1) {
    const value = Buffer.alloc(valueBytes, `${written} `);
    await until(waitMillis, "a write", async () => {
      try {
        await client.put(`written/${written % 50}`, value, { deadlineMillis: waitMillis });
        return true;
      } catch (error) {
        if (error instanceof EtcdError && error.isTransient) return undefined;
        throw error;
      }
    });
  }
}

/** The value of a metric that has no labels. */
export async function metricOf({ endpoint }: MemberProcess, name: string): Promise<number> {
  const text = await (await fetch(`http://${endpoint}/metrics`)).text();
  const value = new RegExp(`^${name}(?:\\{\\})? (\\S+)$`, "m").exec(text)?.[1];
  if (value === undefined) throw new Error(`Cannot find the metric ${name}`);
  return Number(value);
}
