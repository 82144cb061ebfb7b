/** Holders of leases: they grant, renew in many rhythms, attach keys, revoke, walk away. */
import { LeaseLostError, type Lease } from "@quorate/client";
import type { SeededRandom } from "../../support/sim/index.ts";
import { checkLeases } from "../checkers/lease-checker.ts";
import { checkLeaseKeys } from "../checkers/lease-keys-checker.ts";
import type { LeaseCall } from "../history/lease-history.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import { pause, recordIn, untilServed, type RecordCall } from "./pacing.ts";
import type { Surroundings, Workload } from "./workload.ts";

/** Ids that several holders want; they meet leases of each other (L6). */
const commonIds: readonly bigint[] = [5n, -7n, -(2n ** 63n), 2n ** 53n + 1n, 2n ** 63n - 1n];
const ttls: readonly number[] = [1, 1, 2, 3, 3, 5, 10, 60, 2_592_000];

/** Long enough for leases of up to 4 s to be due. */
const watchedMillis = 12_500;

/** Judged by L1 to L7. */
export const leaseWorkload: Workload = async (surroundings) => {
  const { world, connect, count, nowMillis, random } = surroundings;
  const calls: LeaseCall[] = [];
  const record = recordIn<LeaseCall>(calls, nowMillis);
  const holders = count(2, 5).map((place) => {
    const name = `holder ${place}`;
    const holder = new Holder(name, connect(name), random.split(name), record);
    return holder.run(surroundings, calls);
  });
  const observer = connect("observer");
  await Promise.all(holders);
  // The end of a lease must be committed, and a disk may still be busy with what it was slow at.
  await untilServed("write", observer, () => observer.client.delete("healed"), nowMillis);
  const healedMillis = nowMillis();
  await pause(world.outsideTimers, watchedMillis);
  const endMillis = nowMillis();
  const { electionMillis: electionTimeoutMillis, plan, coverage } = world;
  return (truth) => {
    const bounds = {
      driftMax: plan.machine.driftMax,
      electionTimeoutMillis,
      delayMillis: world.delayMillis,
      heldBackMillis: world.heldBackMillis,
    };
    checkLeases({ calls, healedMillis, endMillis }, truth, coverage, bounds);
    checkLeaseKeys(truth, coverage);
  };
};

const unknown = { kind: "unknown" } as const;

class Holder {
  readonly #name: string;
  readonly #machine: ClientMachine;
  readonly #random: SeededRandom;
  readonly #record: RecordCall<LeaseCall>;
  #keys = 0;

  constructor(
    name: string,
    machine: ClientMachine,
    random: SeededRandom,
    record: RecordCall<LeaseCall>,
  ) {
    this.#name = name;
    this.#machine = machine;
    this.#random = random;
    this.#record = record;
  }

  /** One lease after the other, until the signal aborts. */
  async run(surroundings: Surroundings, calls: LeaseCall[]): Promise<void> {
    const random = this.#random;
    const { signal } = surroundings;
    while (!signal.aborted) {
      const ttlSeconds = random.pick(ttls);
      if (random.chance(0.4)) await this.#hold(ttlSeconds, surroundings, calls);
      else await this.#renewByHand(ttlSeconds, signal);
      await pause(this.#machine.timers, random.between(0, 500), signal);
    }
  }

  async #renewByHand(ttlSeconds: number, signal: AbortSignal): Promise<void> {
    const random = this.#random;
    const leaseId = await this.#grant(ttlSeconds);
    if (leaseId === undefined) return;
    await this.#attach(leaseId);
    // From too often to too late.
    const rhythmMillis = (Math.min(ttlSeconds, 5) * 1_000 * random.between(2, 13)) / 10;
    for (
      let left = random.between(500, 12_000);
      left > 0 && !signal.aborted;
      left -= rhythmMillis
    ) {
      await pause(this.#machine.timers, rhythmMillis, signal);
      if (!(await this.#renew(leaseId))) return;
      if (random.chance(0.1)) await this.#attach(leaseId);
    }
    if (random.chance(0.4)) await this.#revoke(leaseId);
    // What comes right after the end is where renewals go wrong (C46).
    if (random.chance(0.5)) await this.#renew(leaseId);
  }

  async #grant(ttlSeconds: number): Promise<bigint | undefined> {
    const random = this.#random;
    const drawn = BigInt.asIntN(64, random.nextBigUint64());
    const wantedId = random.pick([0n, 0n, random.pick(commonIds), drawn]);
    const wanted = { kind: "grant", wantedId, wantedTtlSeconds: ttlSeconds } as const;
    let leaseId: bigint | undefined;
    await this.#record(
      () => this.#machine.client.lease.grant(ttlSeconds, { id: wantedId }),
      (result) => {
        if (result.kind === "done") {
          const { id, ttlSeconds: granted } = result.answer;
          leaseId = id;
          return { ...wanted, outcome: { kind: "ok", leaseId: id, ttlSeconds: granted } };
        }
        if (result.error.code !== "lease-exists") return { ...wanted, outcome: unknown };
        // Somebody else's, or our own of unknown outcome: to be renewed by several.
        if (random.chance(0.5)) leaseId = wantedId;
        return { ...wanted, outcome: { kind: "exists" } };
      },
      ["lease-exists"],
    );
    return leaseId;
  }

  /** False when the lease is known to be gone. */
  async #renew(leaseId: bigint): Promise<boolean> {
    let isThere = true;
    await this.#record(
      () => this.#machine.client.lease.keepAliveOnce(leaseId),
      (result) => {
        const call = { kind: "renewal", leaseId } as const;
        if (result.kind === "done") return { ...call, ttlSeconds: result.answer };
        isThere = !(result.error instanceof LeaseLostError);
        return { ...call, ttlSeconds: isThere ? undefined : 0 };
      },
      ["lease-lost"],
    );
    return isThere;
  }

  async #revoke(leaseId: bigint): Promise<void> {
    await this.#record(
      () => this.#machine.client.lease.revoke(leaseId),
      ({ kind }) => ({ kind: "revoke", leaseId, outcome: kind === "done" ? "gone" : "unknown" }),
    );
  }

  async #attach(leaseId: bigint): Promise<void> {
    for (let count = this.#random.nextInt(4); count > 0; count -= 1) {
      this.#keys += 1;
      // Now and then a key moves from an earlier lease.
      const number = this.#random.chance(0.2) ? this.#random.nextInt(5) : this.#keys;
      const key = `l/${this.#name}/${number}`;
      await this.#record(
        () => this.#machine.client.put(key, `${this.#keys}`, { lease: leaseId }),
        (result) => {
          const call = { kind: "put", leaseId, key } as const;
          if (result.kind === "done") {
            return { ...call, outcome: { kind: "ok", revision: result.answer.revision } };
          }
          const isGone = result.error.code === "lease-not-found";
          return { ...call, outcome: isGone ? { kind: "no-lease" } : unknown };
        },
        ["lease-not-found"],
      );
    }
  }

  /** A lease that the client renews by itself; asks its clock all the time. */
  async #hold(
    ttlSeconds: number,
    { world, signal, nowMillis }: Surroundings,
    calls: LeaseCall[],
  ): Promise<void> {
    const random = this.#random;
    let held: Lease | undefined;
    await this.#record(
      () => this.#machine.client.lease.hold(ttlSeconds),
      (result) => {
        const wanted = { kind: "grant", wantedId: 0n, wantedTtlSeconds: ttlSeconds } as const;
        if (result.kind === "failed") return { ...wanted, outcome: unknown };
        held = result.answer;
        const { id: leaseId } = held;
        return { ...wanted, outcome: { kind: "ok", leaseId, ttlSeconds: held.ttlSeconds } };
      },
      // Granted, but the answer took longer than the TTL.
      ["lease-lost"],
    );
    if (held === undefined) return;
    const sentMillis = nowMillis();
    const { id: leaseId } = held;
    await this.#attach(leaseId);
    const endMillis = sentMillis + random.between(500, 20_000);
    while (!signal.aborted && nowMillis() < endMillis && held.isAlive()) {
      const atMillis = nowMillis();
      calls.push({ kind: "belief", leaseId, sentMillis: atMillis, answeredMillis: atMillis });
      await pause(this.#machine.timers, random.between(50, 1_500), signal);
    }
    world.coverage.sometimes("held lease was lost", held.lost.aborted);
    held.release();
    calls.push({ kind: "hold", leaseId, sentMillis, answeredMillis: nowMillis() });
    if (random.chance(0.3)) await this.#revoke(leaseId);
  }
}
