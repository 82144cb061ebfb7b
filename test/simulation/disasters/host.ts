/**
 * A host with a disk for data and one for backups. A supervisor starts its process again whenever
 * it ends.
 */
import { dirname } from "node:path";
import type { FileSystem } from "@quorate/platform";
import { type SeededRandom, SimCrashedError, SimFileSystem } from "../../support/sim/index.ts";
import { toMemberId } from "@quorate/raft";
import { Disk } from "../world/disk.ts";
import { backupDirectory, Copy, namesIn } from "./copies.ts";
import { HostProcess } from "./host-process.ts";
import type { Site } from "./site.ts";

const restartMillis = 2_000;

export class Host {
  readonly name: string;
  readonly peerUrl: string;
  readonly data: SimFileSystem;
  readonly backups: SimFileSystem;
  /** The faults of {@link Host.data}. */
  readonly disk: Disk;
  /** Disks that still exist, and that the process does not see: unmounted, or hidden by a mount. */
  readonly shelf: Set<Copy> = new Set();
  process: HostProcess | undefined;
  /** Whether it has no power, so that nothing refuses a connection. */
  isOff = false;
  isUnmounted = false;
  /** Whether `snapshot restore` runs on it. */
  isBeingRestored = false;
  /** How often it was stopped; each time ends all that runs on it. */
  stops = 0;
  /** How often its process has ended as a removed member since the operator last looked. */
  removals = 0;
  /** Whether its settings have `initial-cluster-state: existing`. */
  isExistingSet = false;
  readonly #site: Site;
  readonly #random: SeededRandom;
  #lives = 0;
  #holds = 0;
  #movesUnderWay = 0;

  constructor(place: number, site: Site) {
    this.name = `m${place + 1}`;
    this.peerUrl = `http://${this.name}:2380`;
    this.#site = site;
    const random = site.random.split(this.name);
    this.#random = random;
    this.data = new SimFileSystem({ random: random.split("data"), timers: site.timers });
    this.backups = new SimFileSystem({ random: random.split("backups"), timers: site.timers });
    this.disk = new Disk(this.data, site.plan.machine.syncMillis, random.split("delays"));
    new Disk(this.backups, site.plan.machine.syncMillis, random.split("delays of backups"));
    site.traceHash.machineAdded(toMemberId(BigInt(place + 1)), this.data);
  }

  /** The paths of its finished backups, oldest first. */
  get backupPaths(): readonly string[] {
    const names = namesIn(this.backups, backupDirectory).filter((name) => name.endsWith(".db"));
    return names.map((name) => `${backupDirectory}/${name}`);
  }

  /** Starts a process, unless there is one or a trouble keeps the host down. */
  start(): void {
    if (this.process !== undefined || this.#holds > 0) return;
    this.isOff = false;
    this.#lives += 1;
    this.#site.story.tell(`${this.name} starts`);
    this.process = new HostProcess(this, this.#site, this.#random.split(`life ${this.#lives}`));
    this.process.start();
  }

  /** Ends the process, and keeps it down. @returns Lets it start again */
  stop(how: "kill" | "power"): () => void {
    this.#site.story.tell(`${this.name} ${how === "kill" ? "is killed" : "loses power"}`);
    this.process?.die(how === "power");
    this.process = undefined;
    this.isOff ||= how === "power";
    this.#holds += 1;
    this.stops += 1;
    for (const files of [this.data, this.backups]) {
      if (how === "kill") files.killProcess();
      else files.crash(this.#movesUnderWay > 0 ? "keep-all" : "random");
    }
    return () => {
      this.#holds -= 1;
      this.start();
    };
  }

  /** The process has ended, and the supervisor starts another. */
  restart(how: "kill" | "power"): void {
    this.#site.scheduler.schedule(restartMillis, this.stop(how));
  }

  /** The process has ended because its member was removed, and has no successor. */
  endAsRemoved(): void {
    this.removals += 1;
    this.restart("kill");
  }

  /** What its disks hold now. @param isSyncedOnly - Leaves out what a power cut could lose. */
  copy(isSyncedOnly: boolean = false): Copy {
    const data = this.data.clone(this.#random);
    const backups = this.backups.clone(this.#random);
    if (isSyncedOnly && this.#movesUnderWay === 0)
      for (const each of [data, backups]) each.crash("drop-all");
    return new Copy(data, backups, this.#site);
  }

  /**
   * Puts what the data disk holds now on the shelf, and the backups if they are on that volume too.
   */
  shelve(hasBackups: boolean): Copy {
    const backups = hasBackups ? this.backups.clone(this.#random) : new SimFileSystem();
    const copy = new Copy(this.data.clone(this.#random), backups, this.#site);
    this.shelf.add(copy);
    return copy;
  }

  /** Both disks as one program sees them, for as long as it lives. */
  filesOf(isAlive: () => boolean): FileSystem {
    const call = async (name: string | symbol, path: string, ...rest: unknown[]) => {
      if (!isAlive()) throw new SimCrashedError();
      const files = path.startsWith(backupDirectory) ? this.backups : this.data;
      // The backups' disk is mounted on a directory that is always there.
      if (files === this.backups && namesIn(files, "/").length === 0) {
        await files.makeDirectory(backupDirectory);
        files.syncAll();
      }
      return Reflect.apply(Reflect.get(files, name) as () => unknown, files, [path, ...rest]);
    };
    // A journal keeps a move between directories whole; the simulated disk may keep half of it.
    const rename = async (from: string, to: string): Promise<void> => {
      const directories = dirname(from) === dirname(to) ? [] : [dirname(from), dirname(to)];
      this.#movesUnderWay += directories.length;
      try {
        await call("rename", from, to);
        for (const each of directories) await call("syncDirectory", each);
      } finally {
        this.#movesUnderWay -= directories.length;
      }
    };
    return new Proxy(this.data, {
      get: (_, name) => (name === "rename" ? rename : call.bind(undefined, name)),
    });
  }
}
