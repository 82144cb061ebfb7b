/** What an operator does: `quoratectl recover`, `snapshot restore`, and clearing away old data. */
import { type Plan as RecoveryPlan, type Wish, writeGeneration } from "@quorate/member";
import type { FileSystem } from "@quorate/platform";
import { restoreDirectory } from "@quorate/snapshot";
import { parseInitialCluster } from "@quorate/state-machine";
import { choosePlan } from "../../../packages/ctl/src/recover/choose-plan.ts";
import { bumpedRevision } from "../../../packages/snapshot/src/first-revision.ts";
import { check } from "../checkers/check-failure.ts";
import { archiveDirectory, dataDirectory, oldNamesIn, openDirectory } from "./copies.ts";
import type { Host } from "./host.ts";
import { uploadPath } from "./host-process.ts";
import type { Site } from "./site.ts";

/** How long `quoratectl` waits for a member. */
const silenceMillis = 20_000;

export class Operator {
  /** Backups that were copied off the hosts, oldest first. */
  readonly files: Uint8Array[] = [];
  readonly #site: Site;

  constructor(site: Site) {
    this.#site = site;
  }

  /** Copies the newest backup of a host, if it has one. */
  fetchBackup(host: Host): void {
    const path = host.backupPaths.at(-1);
    if (path !== undefined) this.files.push(host.backups.contents(path));
  }

  /**
   * `recover --dry-run`, which reaches these hosts across any partition.
   * @returns Undefined if none responds
   */
  async survey(
    hosts: readonly Host[],
    wish: Wish,
  ): Promise<{ readonly host: Host; readonly plan: RecoveryPlan } | undefined> {
    const asked = hosts.map(async (host) => ({ host, plan: await this.#show(host, wish) }));
    const views = (await Promise.all(asked)).flatMap(({ host, plan }) =>
      plan ? { host, plan } : [],
    );
    if (views.length === 0) return undefined;
    const accepting = choosePlan(views, []).plan.silentUrls.filter((url) =>
      this.#site.hosts.some(({ peerUrl, process }) => peerUrl === url && process?.timers.isPaused),
    );
    const chosen = choosePlan(views, accepting);
    const serving = views.find(({ plan }) => plan.progress.servingGeneration >= 0);
    const isRollback = wish.source === "best" && ["continue", "restore"].includes(chosen.plan.kind);
    check(
      serving === undefined || !isRollback,
      "X4",
      () =>
        `the plan of ${chosen.host.name} rolls back the leader that ${serving?.host.name} has heard`,
    );
    return chosen;
  }

  #show(host: Host, wish: Wish): Promise<RecoveryPlan | undefined> {
    const plan = host.process?.recovery.plan(wish);
    return Promise.race([plan, this.#site.wait(silenceMillis)]);
  }

  /** Confirms a plan, as the route `POST /recovery` does. @param file - For `--backup` */
  async confirm(host: Host, wish: Wish, shown: RecoveryPlan, file?: Uint8Array): Promise<void> {
    const { process } = host;
    const { judge, story, hosts, nowMillis: atMillis } = this.#site;
    if (process === undefined || process.recovery.isOrdered || shown.order === undefined) return;
    const copies = new Map(hosts.map((each) => [each.name, each.copy()]));
    const plan = await this.#show(host, wish);
    if (plan?.id !== shown.id) return;
    if (file !== undefined) await save(process.files, uploadPath, file).catch(() => undefined);
    if (!process.isAlive) return;
    story.tell(
      `${host.name} RECOVER ${[plan.action, ...plan.losses, ...plan.members].join(" | ")}`,
    );
    judge.ordered({ plan, copies, atMillis, file });
    this.#site.coverage.sometimes(`disasters: recover planned to ${plan.kind}`, true);
    // The command fails if a target does not confirm the order, which it may have received all the
    // same.
    const executed = process.recovery.execute(plan).catch(() => undefined);
    await Promise.race([executed, this.#site.wait(silenceMillis)]);
  }

  /**
   * `snapshot restore` into the empty data directory of a stopped host.
   *
   * @param founders - The hosts of `--initial-cluster`.
   * @param flags - Shared by the hosts. If the command refuses the bump, the operator gives the one
   *   that it names.
   */
  async restore(
    host: Host,
    founders: readonly Host[],
    file: Uint8Array,
    flags: { bump: number },
  ): Promise<void> {
    const site = this.#site;
    const setting = founders.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
    const initialCluster = parseInitialCluster(setting, "etcd-cluster");
    const { clusterId, members } = initialCluster;
    const memberId = members.find(({ name }) => name === host.name)?.id ?? 0n;
    const bootstrap = { memberId, clusterId, initialCluster };
    const { stops } = host;
    const fileSystem = host.filesOf(() => host.stops === stops);
    const snapshotPath = "/backup.db";
    await save(fileSystem, snapshotPath, file);
    const raise = (saved: number): number => {
      try {
        return bumpedRevision(saved, flags.bump, site.clock.wallMillis());
      } catch (error) {
        flags.bump = Number(/--bump-revision (\d+)/.exec(String(error))?.[1]);
        return bumpedRevision(saved, flags.bump, site.clock.wallMillis());
      }
    };
    await restoreDirectory(
      { snapshotPath, raise },
      { dataDirectory, walDirectory: undefined },
      {
        ...{ fileSystem, timers: site.timers },
        openStorage: (staged) => openDirectory(site, { ...staged, bootstrap }, { fileSystem }),
        onBuilt: (staged) => {
          const generation = { generation: site.clock.wallMillis(), isUnstarted: true };
          return writeGeneration(fileSystem, staged.dataDirectory, generation);
        },
      },
    );
    site.story.tell(`${host.name} is restored as cluster ${clusterId.toString(16)}`);
  }

  /**
   * Does what a member asks for that cannot rebuild itself: moves old data out of a data directory
   * that has no room for another copy, and starts a member empty that ends again and again as
   * removed.
   */
  async clearAway(host: Host): Promise<void> {
    const files = host.filesOf(() => true);
    const isFull = host.process?.recovery.standby?.message.includes("move them away") === true;
    const names = isFull ? oldNamesIn(host.data, dataDirectory) : ["member"];
    const isRemoved = host.removals > 1 && host.process?.server === undefined;
    host.removals = 0;
    if (!isFull && !isRemoved) return;
    const start = host.stop("kill");
    await files.makeDirectory(archiveDirectory);
    for (const name of names) {
      const to = `${archiveDirectory}/old-${name}-${this.#site.nowMillis}`;
      await files.rename(`${dataDirectory}/${name}`, to);
    }
    this.#site.story.tell(`${host.name} the operator has moved away ${names.join(", ")}`);
    start();
  }
}

async function save(files: FileSystem, path: string, bytes: Uint8Array): Promise<void> {
  const file = await files.open(path, "create-or-truncate");
  file.writeSync([bytes], 0);
  await file.close();
}
