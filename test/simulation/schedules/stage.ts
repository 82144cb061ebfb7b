import type { Client } from "@quorate/client";
import type { CrashDamage, SeededRandom } from "../../support/sim/index.ts";
import type { Member } from "@quorate/server";
import { CheckFailure } from "../checkers/check-failure.ts";
import { linksOf } from "../faults/network-faults.ts";
import { untilDone } from "../workloads/pacing.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import type { Machine } from "../world/machine.ts";
import type { World } from "../world/world.ts";
import { Ledger } from "./ledger.ts";

/** Who plays what in a cluster of three. */
export interface Cast {
  readonly leader: Machine;
  readonly helper: Machine;
  readonly away: Machine;
  /** A client that talks only to the leader. */
  readonly client: Client;
}

/** What scripts of schedules act with. Times are virtual milliseconds. */
export class Stage {
  readonly world: World;
  /** The script's own stream. */
  readonly random: SeededRandom;
  /** Writes that must be found again. */
  readonly ledger: Ledger = new Ledger(this);
  #clients = 0;
  #anyone: Client | undefined;

  constructor(world: World) {
    this.world = world;
    this.random = world.random.split("stage");
  }

  get nowMillis(): number {
    return this.world.scheduler.nowMillis;
  }

  /** How long scripts wait for what must come: enough for several elections with split votes. */
  get patienceMillis(): number {
    return Math.max(30_000, 15 * this.world.electionMillis);
  }

  /** A client that knows every member. */
  get anyone(): Client {
    this.#anyone ??= this.client().client;
    return this.#anyone;
  }

  /** @throws CheckFailure unless something holds; the promise is named first: `P4: ...` */
  expect(holds: boolean, broken: string): void {
    const [promise = "schedule", ...words] = broken.split(": ");
    if (!holds) throw new CheckFailure(promise, words.join(": "));
  }

  /** Repeats a call that does no harm twice until it succeeds. @throws when it never does */
  async insist<Answer>(what: string, call: () => Promise<Answer>): Promise<Answer> {
    const { outsideTimers } = this.world;
    const keep = async (): Promise<{ readonly answer: Answer }> => ({ answer: await call() });
    const end = this.nowMillis + this.patienceMillis;
    const done = await untilDone(outsideTimers, keep, end, () => this.nowMillis);
    if (done === undefined)
      throw new CheckFailure("V1", `"${what}" fails for ${this.patienceMillis} ms`);
    return done.answer;
  }

  /** Waits until something holds. @throws CheckFailure for the promise when it never does */
  async until(
    what: string,
    holds: () => boolean,
    withinMillis: number = this.patienceMillis,
    promise: string = "schedule",
  ): Promise<void> {
    const end = this.nowMillis + withinMillis;
    while (!holds()) {
      this.expect(this.nowMillis <= end, `${promise}: "${what}" does not come in time`);
      await this.wait(1);
    }
  }

  wait(millis: number): Promise<void> {
    return this.world.wait(millis);
  }

  /** Takes a machine's power away until {@link Stage.up}. */
  powerOff(machine: Machine, damage: CrashDamage = "random"): void {
    machine.hold();
    machine.crash("power", damage);
  }

  /** Kills a machine's process; none is started until {@link Stage.up}. */
  kill(machine: Machine): void {
    machine.hold();
    machine.crash("kill");
  }

  up(...machines: readonly Machine[]): void {
    for (const machine of machines) machine.release();
  }

  /** Waits for a leader whose first own entry is committed. */
  async leader(): Promise<Machine> {
    let leader: Machine | undefined;
    await this.until("a leader", () => {
      leader = this.world.leader();
      return leader?.running?.status().leadership?.isCommitCurrent === true;
    });
    if (leader === undefined) throw new Error("Cannot find the leader");
    return leader;
  }

  /** Waits for another leader than those before. */
  async newLeader(among: readonly Machine[]): Promise<void> {
    await this.until("a new leader", () => among.some(({ running }) => running?.member?.isLeader));
  }

  /** The leader, and two followers as they are drawn. */
  async cast(): Promise<Cast> {
    await this.settled();
    const leader = await this.leader();
    const [helper, away] = this.random.shuffle([...this.followersOf(leader)]);
    if (helper === undefined || away === undefined) throw new Error("Cannot find followers");
    return { leader, helper, away, client: this.client(leader).client };
  }

  /** Hands leadership to a machine, as often as it takes. */
  async lead(machine: Machine): Promise<void> {
    const end = this.nowMillis + this.patienceMillis;
    while ((await this.leader()) !== machine) {
      this.expect(this.nowMillis <= end, `V1: ${machine.name} never leads`);
      this.world.leader()?.running?.member?.transferLeadership(machine.memberId);
      await this.wait(50);
    }
  }

  /** Waits until all that runs has applied what the leader has committed by now. */
  async settled(): Promise<void> {
    const leader = await this.leader();
    const index = leader.running?.status().log.commitIndex ?? 0;
    const isThere = ({ isHeld, isRetired, running }: Machine): boolean =>
      isHeld || isRetired || (running?.state.appliedIndex ?? 0) >= index;
    await this.until("everybody up to date", () => this.world.machines.every(isThere));
  }

  /** The member that runs on a machine. */
  memberOf(machine: Machine): Member {
    const member = machine.running?.member;
    if (member === undefined) throw new Error(`Cannot use ${machine.name}: it is down`);
    return member;
  }

  /** Running machines that do not lead, in the order of their places. */
  followersOf(leader: Machine): readonly Machine[] {
    return this.world.present.filter((one) => one !== leader && one.running !== undefined);
  }

  /** A new client, of these machines alone where some are named. */
  client(...only: readonly Machine[]): ClientMachine {
    this.#clients += 1;
    const addresses = only.map(({ address }) => address);
    const name = `stage ${this.#clients}`;
    return this.world.connect(name, only.length === 0 ? this.world.addresses : addresses);
  }

  /** Cuts every link of machines to all others. */
  isolate(...machines: readonly Machine[]): void {
    for (const machine of machines) this.world.peers.cut(linksOf(this.world, machine));
  }

  /** Ends all cuts and clogs between members. */
  healLinks(): void {
    this.world.peers.heal(this.world.machines.map(({ memberId }) => memberId));
  }

  /** Syncs of a log take so long, until the returned function is called. */
  holdSyncs({ disk }: Machine, millis: number): () => void {
    let disarm = (): void => undefined;
    const arm = (): void => {
      disarm = disk.arm({
        matches: ({ kind, path }) => kind === "datasync" && path.includes("/wal/"),
        strike: () => {
          arm();
          return { kind: "delay", millis };
        },
      });
    };
    arm();
    return () => disarm();
  }
}
