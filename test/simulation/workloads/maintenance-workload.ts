/** Operators that compact, defragment, hash and move leaders, judged by P8, P9 and B17. */
import { op } from "@quorate/client";
import type { SeededRandom } from "../../support/sim/index.ts";
import { check } from "../checkers/check-failure.ts";
import { checkMaintenance } from "../checkers/maintenance-checker.ts";
import type { MaintenanceCall } from "../history/maintenance-history.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import type { World } from "../world/world.ts";
import { attempt, pause, recordIn, servedMillis, untilDone } from "./pacing.ts";
import type { RecordCall } from "./pacing.ts";
import type { Workload } from "./workload.ts";

const prefix = "m/";
/** The client's list of endpoints may change while somebody goes through it. */
const noEndpoint = "invalid-argument";
/** Codes of calls about one member that say that it is not the one, or cannot now. */
const transferCodes: readonly string[] = [
  "not-leader",
  "bad-leader-transferee",
  "timeout-leader-transfer",
  noEndpoint,
];
const historyCodes = ["compacted", "future-revision"] as const;

export const maintenanceWorkload: Workload = async (surroundings) => {
  const { world, random, signal, connect, count, nowMillis } = surroundings;
  const calls: MaintenanceCall[] = [];
  const record = recordIn<MaintenanceCall>(calls, nowMillis);
  const pauseMillis = random.pick([50, 300, 1_500]);
  const operate = async (place: number): Promise<Operator> => {
    const name = `operator ${place}`;
    const operator = new Operator(connect(name), world, random.split(name), record);
    while (!signal.aborted) {
      await operator.act();
      await pause(operator.machine.timers, random.between(0, 2 * pauseMillis), signal);
    }
    return operator;
  };
  const [operator] = await Promise.all(count(1, 2).map(operate));
  if (operator !== undefined) {
    // A transfer, to whomever, dead or alive, and a write after it (B17, C17).
    await operator.moveLeader();
    const { client, timers } = operator.machine;
    const millis = servedMillis(client);
    const put = (): Promise<unknown> => client.put("m/last", "written");
    const written = await untilDone(timers, put, nowMillis() + millis, nowMillis);
    check(written !== undefined, "B17", () => `no write within ${millis} ms after a transfer`);
    world.coverage.checked("B17");
  }
  return (truth) => checkMaintenance(calls, truth, world.coverage);
};

/** Does one thing after the other and notes what it is told. */
class Operator {
  readonly machine: ClientMachine;
  readonly #world: World;
  readonly #random: SeededRandom;
  readonly #record: RecordCall<MaintenanceCall>;
  #newest = 1;

  constructor(
    machine: ClientMachine,
    world: World,
    random: SeededRandom,
    record: RecordCall<MaintenanceCall>,
  ) {
    this.machine = machine;
    this.#world = world;
    this.#random = random;
    this.#record = record;
  }

  /** One thing that operators do. */
  async act(): Promise<void> {
    const acts = [
      ...[this.#write, this.#write, this.#write, this.#compact],
      ...[this.#hashAll, this.#defragment, this.moveLeader],
    ];
    await this.#random.pick(acts).call(this);
  }

  /** Finds the leader and hands its leadership to somebody else. */
  async moveLeader(): Promise<void> {
    const { client } = this.machine;
    for (const endpoint of client.endpoints) {
      const ask = { endpoint, deadlineMillis: 1_000 };
      const status = await attempt(() => client.maintenance.status({}, ask), [noEndpoint]);
      if (status.kind === "failed" || status.answer.header?.memberId !== status.answer.leader) {
        continue;
      }
      const list = await attempt(() => client.cluster.memberList({ linearizable: false }));
      if (list.kind === "failed") return;
      const others = list.answer.members
        .map(({ id }) => id)
        .filter((id) => id !== status.answer.leader);
      if (others.length === 0) return;
      const targetId = this.#random.pick(others);
      const moved = await attempt(
        () => client.maintenance.moveLeader({ targetId }, { endpoint }),
        transferCodes,
      );
      const { coverage } = this.#world;
      coverage.sometimes("leadership moved by an operator", moved.kind === "done");
      const isAborted = moved.kind === "failed" && moved.error.code === "timeout-leader-transfer";
      coverage.sometimes("transfer of leadership aborted (C17)", isAborted);
      return;
    }
  }

  async #write(): Promise<void> {
    const random = this.#random;
    const { client } = this.machine;
    const key = `${prefix}${random.nextInt(5)}`;
    const value = `${random.nextBigUint64()}`;
    const both = [op.put(key, value), op.put(`${prefix}both`, value)] as const;
    const written = await attempt(async () => {
      if (random.chance(0.2)) return await client.delete(key);
      if (random.chance(0.3))
        return await client
          .txn()
          .then(...both)
          .commit();
      return await client.put(key, value);
    });
    if (written.kind === "done") this.#newest = Math.max(this.#newest, written.answer.revision);
  }

  async #compact(): Promise<void> {
    const revision = Math.max(1, this.#newest + this.#random.pick([0, 0, -1, -5, -30, 1, 1_000]));
    const physical = this.#random.chance(0.3);
    await this.#record(
      () => this.machine.client.compact(revision, { physical }),
      (result) => {
        const code = result.kind === "done" ? "done" : result.error.code;
        const outcome = (["done", ...historyCodes] as const).find((one) => one === code);
        return { kind: "compact", revision, outcome: outcome ?? "unknown" };
      },
      historyCodes,
    );
  }

  /** The hash of every member at one revision. */
  async #hashAll(): Promise<void> {
    const { client } = this.machine;
    const revision = Math.max(1, this.#newest - this.#random.pick([0, 0, 2, 10]));
    for (const endpoint of client.endpoints) {
      await this.#record(
        () => client.maintenance.hashKv({ revision }, { endpoint, deadlineMillis: 1_000 }),
        (result) => {
          if (result.kind === "failed") return undefined;
          const { hash, hashRevision, compactRevision, header } = result.answer;
          const memberId = header?.memberId ?? 0n;
          return { kind: "hash", memberId, hash, hashRevision, compactRevision };
        },
        [...historyCodes, noEndpoint],
      );
    }
  }

  async #defragment(): Promise<void> {
    const { client } = this.machine;
    const endpoint = this.#random.pick(client.endpoints);
    const done = await attempt(
      () => client.maintenance.defragment({}, { endpoint }),
      // A copy of the store does not fit on a full disk.
      [noEndpoint, "unknown-server-error"],
    );
    this.#world.coverage.sometimes("defragment under load (C26)", done.kind === "done");
  }
}
