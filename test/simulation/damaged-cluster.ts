/**
 * A minority of a cluster is damaged in ways that no checksum finds, and clients then make
 * transactions that branch differently on it. The members must find out who is wrong (Q1, Q2).
 *
 * It is a cluster of its own, as the checkers of an ordinary run take every member to be right.
 */
import { compare, EtcdError, op } from "@quorate/client";
import { MemoryBackend } from "@quorate/mvcc";
import { QuarantineChecker } from "./checkers/quarantine-checker.ts";
import { awaitWhole } from "./faults/join-faults.ts";
import { addMember, promoteMember, replaceMember } from "./faults/membership-faults.ts";
import { Stage } from "./schedules/stage.ts";
import { calmFaults } from "./world/link-faults.ts";
import type { Machine } from "./world/machine.ts";
import { dataDirectory } from "./world/member-process.ts";
import { World, type WorldOptions } from "./world/world.ts";

const never = { isInitial: false, periodMillis: 0, afterCompactionMillis: 0 };
/** Each check has to find the damage by itself. */
const checks = {
  initial: { ...never, isInitial: true },
  periodic: { ...never, periodMillis: 3_000 },
  "after compactions": { ...never, afterCompactionMillis: 500 },
};

/**
 * Keys `0` to `3` are written "first", then comes a compaction, and then `2` and `3` are written
 * "second" and "third".
 */
const keys = ["0", "1", "2", "3"];

/** Which version of a key is struck, and whether it is lost or gets another value. */
const damages = {
  "lost key": { keys: ["0", "1"], value: "first", isLost: true },
  "changed value": { keys: ["0", "1"], value: "first", isLost: false },
  "changed old version": { keys: ["2", "3"], value: "second", isLost: false },
  "changed version at the compact revision": { keys: ["2", "3"], value: "first", isLost: false },
};

type Damage = keyof typeof damages;

/** One such cluster, with the timing and the distances of a run that has ended. */
export class DamagedCluster {
  readonly world: World;
  readonly #stage: Stage;
  readonly #checker = new QuarantineChecker();
  readonly #check: keyof typeof checks;

  constructor({ plan, random, coverage }: World, options: WorldOptions) {
    const own = random.split("damaged cluster");
    this.#check = own.pick(["initial", "periodic", "after compactions"] as const);
    const settings = {
      members: own.pick([1, 1, 3]),
      network: calmFaults,
      machine: { ...plan.machine, quotaBytes: 0, autoCompaction: { mode: "off" } as const },
      // A snapshot would cure the damage, or spread it.
      timing: {
        ...plan.timing,
        ...{ snapshotCount: 10_000, catchupEntries: 5_000, logBytesMax: 64 * 1024 * 1024 },
        corruptionCheck: checks[this.#check],
      },
    };
    const joining = { joinListed: own.chance(0.3) ? settings.members : undefined };
    const calm = { ...plan, ...settings, ...joining, faults: [], workloads: [] };
    this.world = new World(calm, coverage, [this.#checker], options);
    this.#stage = new Stage(this.world);
  }

  /** Grows the cluster, damages it, and waits for its verdict. */
  async play(): Promise<void> {
    const stage = this.#stage;
    const { world, random } = stage;
    await this.#grow();
    await this.#writeHistory();
    const [first, ...others] = world.present;
    const candidates = random.shuffle([...others]);
    if (first !== undefined) candidates.splice(random.pick([0, 0, 2]), 0, first);
    const victims = candidates.slice(0, random.between(1, (candidates.length - 1) >> 1));
    const healthy = candidates.slice(victims.length);
    const struck = [];
    for (const victim of victims) struck.push(await this.#damage(victim));
    for (const { key } of struck) await this.#branchOn(key);
    stage.up(...victims);
    await (world.joins ? this.#awaitRebuild(victims) : this.#awaitVerdict(victims));
    for (const machine of world.joins ? world.present : healthy) {
      const { client } = stage.client(machine);
      const pairs = await stage.insist("a read", () =>
        Promise.all(keys.map((key) => client.get(key))),
      );
      const isRight = pairs.every((pair) => /^(first|third) /.test(pair?.text() ?? ""));
      stage.expect(isRight, `Q1: the healthy ${machine.name} serves what was never written`);
    }
    world.coverage.checked("Q1");
    const isOld = struck.some(({ damage }) => damage.includes("version"));
    world.coverage.sometimes("damage of an old version was seen (C59)", isOld);
  }

  async #grow(): Promise<void> {
    const { world, random } = this.#stage;
    for (const machine of world.machines) machine.start();
    const size = random.pick([3, 3, 4, 5]);
    if (world.joins !== undefined) {
      while (world.present.length < size) {
        const place = world.reservePlace() ?? 0;
        world.joins.add(place, `m${place + 1}`);
      }
      await awaitWhole(world, 600_000);
    }
    while (world.present.length < size) {
      const machine = await addMember(world);
      if (machine === undefined) throw new Error("Cannot add a member to a healthy cluster");
      await promoteMember(world, machine);
    }
    const [first] = world.present;
    if (first !== undefined && random.chance(0.2)) await replaceMember(world, first);
  }

  async #writeHistory(): Promise<void> {
    const stage = this.#stage;
    const write = (names: readonly string[], value: string) =>
      stage.insist("a write", () =>
        Promise.all(names.map((key) => stage.anyone.put(key, `${value} of ${key}`))),
      );
    await write(stage.random.shuffle([...keys]), "first");
    await write(["filler"], "some");
    await stage.settled();
    await this.#compact();
    await write(keys.slice(2), "second");
    await write(keys.slice(2), "third");
    await stage.settled();
  }

  async #compact(): Promise<void> {
    const stage = this.#stage;
    const revisions = stage.world.present.map((each) => revisionOf(stage, each));
    const compact = () =>
      stage.anyone.compact(Math.min(...revisions)).catch((error: unknown) => {
        // An earlier attempt has succeeded, or an earlier check has found the damage already.
        const code = error instanceof EtcdError ? error.code : undefined;
        if (code !== "compacted" && code !== "corrupt") throw error;
      });
    await stage.insist("a compaction", compact);
  }

  /** Stops a member, and changes a row of its database with all checksums right. */
  async #damage(machine: Machine): Promise<{ readonly key: string; readonly damage: Damage }> {
    const { world, random } = this.#stage;
    // As in etcd, the hash of a compaction leaves out what the one before it had kept.
    const kinds = Object.keys(damages).slice(0, this.#check === "after compactions" ? 3 : 4);
    const damage = random.pick(["lost key", ...kinds]) as Damage;
    const { value, isLost } = damages[damage];
    const key = random.pick(damages[damage].keys);
    await this.#stage.memberOf(machine).state.store.compactionFinished();
    machine.hold();
    await machine.close();
    this.#checker.damaged.add(machine.memberId);
    world.trace(`${machine.name} is damaged: ${damage} of "${key}"`);
    const runtime = { timers: world.outsideTimers, fileSystem: machine.files };
    const backend = await MemoryBackend.open(`${dataDirectory}/member/snap/db`, {}, runtime);
    const rows = new Map<string, string>();
    backend.scan("key", { begin: "" }, (rowKey, row) => {
      rows.set(rowKey, Buffer.from(row).toString("latin1"));
      return true;
    });
    for (const [rowKey, row] of rows) {
      if (!row.includes(`${value} of ${key}`)) continue;
      if (isLost) backend.delete("key", rowKey);
      else
        backend.put("key", rowKey, Buffer.from(row.replace(value, value.toUpperCase()), "latin1"));
    }
    backend.endUnit();
    await backend.close();
    return { key, damage };
  }

  /** Makes a transaction that puts a member with a lost or changed key ahead, or behind. */
  async #branchOn(key: string): Promise<void> {
    const stage = this.#stage;
    const right = `${Number(key) < 2 ? "first" : "third"} of ${key}`;
    const txn = () => stage.anyone.txn().if(compare.value(key, "==", right));
    const create = () => txn().else(op.put(key, "wrong")).commit();
    const follow = () => txn().then(op.put("filler", "more")).commit();
    const branch = stage.random.pick([create, create, follow, undefined]);
    if (branch !== undefined) await stage.insist<unknown>("a transaction", branch);
  }

  /** Members with `--join` replace themselves, and the cluster accepts writes again (M8). */
  async #awaitRebuild(victims: readonly Machine[]): Promise<void> {
    const stage = this.#stage;
    const withinMillis = 60_000 + 30 * stage.world.electionMillis;
    if (this.#check === "after compactions") {
      await stage.settled();
      await this.#compact();
    }
    const isGone = (): boolean => victims.every(({ isRetired }) => isRetired);
    await stage.until("the damaged move their data aside", isGone, withinMillis, "M8");
    await awaitWhole(stage.world, withinMillis);
    const isDisarmed = ({ running }: Machine): boolean => running?.state.alarms.list().length === 0;
    await stage.until(
      "the alarm ends",
      () => stage.world.present.every(isDisarmed),
      withinMillis,
      "M8",
    );
    await stage.insist("a write", () => stage.anyone.put("filler", "again"));
    stage.world.coverage.sometimes("an overruled member rebuilt itself", true);
  }

  async #awaitVerdict(victims: readonly Machine[]): Promise<void> {
    const stage = this.#stage;
    const { world, random } = stage;
    await stage.settled();
    const [first, ...others] = world.machines;
    const isAhead =
      first !== undefined &&
      victims.includes(first) &&
      others.every((other) => revisionOf(stage, first) > revisionOf(stage, other));
    world.coverage.sometimes(
      "damage of a first member put it ahead of those that joined (C58)",
      isAhead && world.plan.members === 1,
    );
    if (this.#check === "after compactions") await this.#compact();
    if (random.chance(0.5))
      world.leader()?.running?.member?.transferLeadership(random.pick(victims).memberId);
    const isFound = (): boolean =>
      victims.every(({ running }) => running?.member?.isOverruled === true) &&
      victims.every((victim) => victim !== (world.leader() ?? victim));
    // The others wait a minute for the digest of a member that was stopped while it hashed.
    const withinMillis = 60_000 + stage.patienceMillis;
    await stage.until("the damaged are overruled and do not lead", isFound, withinMillis, "Q2");
    world.coverage.checked("Q2");
  }
}

function revisionOf(stage: Stage, machine: Machine): number {
  return stage.memberOf(machine).state.store.currentRevision;
}
