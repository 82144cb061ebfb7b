import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "@quorate/client";
import { type Logger, messageOf } from "@quorate/platform";
import type { Instruments } from "@quorate/telemetry";
import type { exporterCatalogue } from "./exporter-catalogue.ts";

/** What a {@link ClusterPoller} needs. */
export interface ClusterPollerDependencies {
  readonly client: Client;
  readonly instruments: Instruments<typeof exporterCatalogue>;
  readonly logger: Logger;
}

const maxDeadlineMillis = 5_000;
/** Leases are polled less often, because the protocol can only list them, not count them. */
const leasePollsEvery = 6;

/** Polls the status of each endpoint, and the members and leases of the cluster, until closed. */
export class ClusterPoller {
  readonly #pollMillis: number;
  readonly #dependencies: ClusterPollerDependencies;
  readonly #abort = new AbortController();
  readonly #names = new Map<bigint, string>();
  #running: Promise<void> | undefined;

  constructor(pollMillis: number, dependencies: ClusterPollerDependencies) {
    this.#pollMillis = pollMillis;
    this.#dependencies = dependencies;
    // One listener per endpoint. Node would warn of a leak if there are more than ten.
    setMaxListeners(0, this.#abort.signal);
  }

  /** Starts to poll. Idempotent. */
  start(): void {
    this.#running ??= this.#run(this.#abort.signal);
  }

  /** Stops. Idempotent. */
  async close(): Promise<void> {
    this.#abort.abort();
    await this.#running;
  }

  async #run(signal: AbortSignal): Promise<void> {
    for (let round = 0; !signal.aborted; round += 1) {
      await this.#pollMembers(signal);
      const { endpoints } = this.#dependencies.client;
      await Promise.all(endpoints.map((endpoint) => this.#pollStatus(endpoint, signal)));
      if (round % leasePollsEvery === 0) await this.#pollLeases(signal);
      await sleep(this.#pollMillis, undefined, { signal }).catch(() => undefined);
    }
  }

  async #pollMembers(signal: AbortSignal): Promise<void> {
    const { client, instruments } = this.#dependencies;
    const isUp = await this.#poll("members", signal, async (options) => {
      const { members } = await client.cluster.memberList({ linearizable: true }, options);
      instruments.quorate_exporter_cluster_members.set(members.length);
      this.#names.clear();
      for (const member of members) this.#names.set(member.id, member.name);
    });
    instruments.quorate_exporter_cluster_up.set(isUp ? 1 : 0);
  }

  async #pollLeases(signal: AbortSignal): Promise<void> {
    const { client, instruments } = this.#dependencies;
    await this.#poll("leases", signal, async (options) => {
      const leases = await client.lease.list(options);
      instruments.quorate_exporter_leases.set(leases.length);
    });
  }

  async #pollStatus(endpoint: string, signal: AbortSignal): Promise<void> {
    const { client, instruments } = this.#dependencies;
    const perMember = [
      instruments.quorate_exporter_member_is_leader,
      instruments.quorate_exporter_member_is_learner,
      instruments.quorate_exporter_member_db_size_bytes,
      instruments.quorate_exporter_member_db_in_use_bytes,
      instruments.quorate_exporter_member_raft_term,
      instruments.quorate_exporter_member_raft_index,
      instruments.quorate_exporter_member_raft_applied_index,
    ];
    const isUp = await this.#poll("status", signal, async (options) => {
      const status = await client.maintenance.status({}, { ...options, endpoint });
      const memberId = status.header?.memberId ?? 0n;
      const values = [
        status.leader === memberId ? 1 : 0,
        status.isLearner ? 1 : 0,
        status.dbSize,
        status.dbSizeInUse,
        status.raftTerm,
        status.raftIndex,
        status.raftAppliedIndex,
      ];
      for (const [index, gauge] of perMember.entries()) {
        gauge.with({ endpoint }).set(values[index] ?? 0);
      }
      this.#updateInfo(endpoint, memberId, status.version);
    });
    instruments.quorate_exporter_member_up.with({ endpoint }).set(isUp ? 1 : 0);
    // Old numbers of a member that does not respond would look as if it were idle.
    if (!isUp) for (const gauge of perMember) gauge.remove({ endpoint });
  }

  readonly #infoLabels = new Map<string, Parameters<InfoGauge["with"]>[0]>();

  #updateInfo(endpoint: string, memberId: bigint, version: string): void {
    const info = this.#dependencies.instruments.quorate_exporter_member_info;
    const before = this.#infoLabels.get(endpoint);
    const labels = {
      endpoint,
      member_id: memberId.toString(16),
      name: this.#names.get(memberId) ?? "",
      version,
    };
    if (before !== undefined) info.remove(before);
    info.with(labels).set(1);
    this.#infoLabels.set(endpoint, labels);
  }

  async #poll(
    subject: "status" | "members" | "leases",
    signal: AbortSignal,
    request: (options: { deadlineMillis: number; signal: AbortSignal }) => Promise<void>,
  ): Promise<boolean> {
    const { client, instruments, logger } = this.#dependencies;
    const nearMillis = Math.min(Math.max(this.#pollMillis, 1_000), maxDeadlineMillis);
    const deadlineMillis = nearMillis + 2 * client.responseMillis;
    const polls = instruments.quorate_exporter_polls_total;
    try {
      await request({ deadlineMillis, signal });
      polls.with({ subject, result: "success" }).add();
      return true;
    } catch (error) {
      if (signal.aborted) return false;
      polls.with({ subject, result: "failure" }).add();
      logger.debug("poll failed", { subject, error: messageOf(error) });
      return false;
    }
  }
}

type InfoGauge = Instruments<typeof exporterCatalogue>["quorate_exporter_member_info"];
