/**
 * Judges a run by what the troubles did, what callers were told, and what is on the disks (X1, X3,
 * X4, X7).
 */
import type { Member, Order } from "@quorate/member";
import { parseFields } from "@quorate/platform";
import { contentOf } from "../checkers/backup-checker.ts";
import { check } from "../checkers/check-failure.ts";
import { type Acknowledged, describeWrites } from "./acknowledged.ts";
import { type Copy, dataDirectory, namesIn, oldNamesIn } from "./copies.ts";
import type { Host } from "./host.ts";
import type { Server } from "./host-process.ts";
import { checkRecovery, type Confirmed } from "./recovery-checker.ts";
import type { Site } from "./site.ts";

/** The disks that a trouble has struck as they were before, and all disks afterwards. */
interface Destruction {
  readonly struck: readonly Copy[];
  readonly left: readonly Copy[];
}

/** The manual's "go on for a second or two". */
const overlapMillis = 2_000;

export class Judge {
  readonly writes: Acknowledged[] = [];
  readonly #site: Site;
  /** When each member first acknowledged a write, and its last one. */
  readonly #servers = new Map<Server, { firstMillis: number; last: Acknowledged }>();
  readonly #clusters = new Set<string>();
  readonly #recoveries: Confirmed[] = [];
  readonly #destructions: Destruction[] = [];
  readonly #waiting: (() => void)[] = [];
  #disksChangedAtMillis = 0;
  #restoresByHand = 0;
  /** Whether members may have forgotten what they had acknowledged, and kept their ids. */
  isRolledBack = false;

  constructor(site: Site) {
    this.#site = site;
  }

  /**
   * The cluster of the last recovery, if it has served, and nothing has happened to any disk since.
   */
  get heir(): string | undefined {
    const { clusterId, atMillis = 0 } = this.#recoveries.at(-1) ?? {};
    const isIntact = this.#disksChangedAtMillis < atMillis;
    const hasServed = this.writes.some((write) => write.clusterId === clusterId);
    return isIntact && hasServed && this.#restoresByHand === 0 ? clusterId : undefined;
  }

  /** X1: a member acknowledges before and after a member of another cluster that it can reach. */
  acknowledged(write: Acknowledged): void {
    const site = this.#site;
    const { server } = write;
    const firstMillis = this.#servers.get(server)?.firstMillis ?? write.atMillis;
    for (const { last } of this.#servers.values()) {
      const isBetween = firstMillis < last.atMillis && last.atMillis < write.calledAtMillis;
      // Old images and restores can make two clusters with one id.
      const isRival = last.clusterId !== write.clusterId || last.revision >= write.revision;
      if (!isBetween || !isRival) continue;
      const sinceMillis = site.connectedSince(server.host, last.server.host) ?? Infinity;
      const startMillis = Math.max(server.startedAtMillis, last.server.startedAtMillis);
      check(
        sinceMillis > startMillis && sinceMillis > last.atMillis - overlapMillis,
        "X1",
        () =>
          `${server.host.name} acknowledges "${write.key}" after ${last.server.host.name} of another cluster ` +
          `acknowledged "${last.key}" at ${last.atMillis}; they reach each other since ${sinceMillis}`,
      );
      site.coverage.sometimes("disasters: two clusters served apart", true);
    }
    site.coverage.checked("X1");
    this.#servers.set(server, { firstMillis, last: write });
    this.writes.push(write);
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /** Resolves at the moment at which the next write is acknowledged. */
  nextAcknowledgement(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** X7: empty members have founded a cluster. */
  founded(id: bigint): void {
    if (this.#clusters.has(id.toString(16))) return;
    this.#clusters.add(id.toString(16));
    const witness = this.#site.hosts.find(
      ({ backupPaths, data, isExistingSet }) =>
        isExistingSet || backupPaths.length > 0 || oldNamesIn(data, dataDirectory).length > 0,
    );
    check(
      witness === undefined,
      "X7",
      () => `a cluster is founded beside the evidence on ${witness?.name}`,
    );
    this.#site.coverage.checked("X7");
  }

  /** The operator has confirmed a plan. */
  ordered(confirmed: Confirmed): void {
    this.#recoveries.push(confirmed);
  }

  /** A host builds the data of a new cluster. */
  recovering({ name }: Host, { generation }: Order, id: bigint): void {
    const clusterId = id.toString(16);
    const confirmed = this.#recoveries.find(
      ({ plan }) => plan.order?.generation === generation && plan.targets.includes(name),
    );
    if (confirmed?.clusterId === clusterId) return;
    check(confirmed?.clusterId === undefined, "X5", () => `${name} carries out an order twice`);
    check(
      !this.#clusters.has(clusterId),
      "X5",
      () => `${name} recovers under the old id ${clusterId}`,
    );
    this.#clusters.add(clusterId);
    if (confirmed !== undefined) confirmed.clusterId = clusterId;
  }

  /** A member has opened its data, and has not asked the others yet. */
  opened({ name, data }: Host, member: Member): void {
    const clusterId = member.clusterId.toString(16);
    this.#clusters.add(clusterId);
    const confirmed = this.#recoveries.find((each) => each.clusterId === clusterId);
    if (confirmed === undefined) return;
    confirmed.result ??= contentOf(member.state);
    const hasFile = namesIn(data, `${dataDirectory}/member`).includes("generation");
    const { generation } = parseFields(
      hasFile ? data.contents(`${dataDirectory}/member/generation`) : "",
    );
    check(
      Number(generation) >= (confirmed.plan.order?.generation ?? 0),
      "X5",
      () => `the data of ${name} do not say which recovery has made cluster ${clusterId}`,
    );
  }

  /** Old images are about to be put back. */
  rolledBack(): void {
    this.isRolledBack = true;
  }

  /** A restore by hand derives its ids from the settings, so the second one uses them again. */
  restoredByHand(): void {
    this.#restoresByHand += 1;
    this.isRolledBack ||= this.#restoresByHand > 1;
  }

  /** A trouble has given some host another disk. */
  changedDisks(): void {
    this.#disksChangedAtMillis = this.#site.nowMillis;
  }

  /** Lets a trouble overwrite the disks of some hosts. */
  destroy(hosts: readonly Host[], overwrite: () => void): void {
    const struck = hosts.map((host) => host.copy());
    overwrite();
    this.#destructions.push({ struck, left: this.#copyAll(true) });
    this.changedDisks();
  }

  /** Reads the disks, at the end of the run. */
  async conclude(): Promise<void> {
    const { coverage } = this.#site;
    const accounted = new Set(await keysOf(this.#copyAll(false), false));
    for (const { struck, left } of this.#destructions) {
      const surviving = new Set(await keysOf(left, this.isRolledBack));
      for (const key of await keysOf(struck, false)) if (!surviving.has(key)) accounted.add(key);
    }
    const lost = this.writes.filter(({ key }) => !accounted.has(key));
    check(lost.length === 0, "X3", () => `no disk has ${describeWrites(lost)}`);
    coverage.checked("X3", this.writes.length);
    for (const confirmed of this.#recoveries) {
      await checkRecovery(
        confirmed,
        { writes: this.writes, isRolledBack: this.isRolledBack },
        coverage,
      );
    }
  }

  #copyAll(isSyncedOnly: boolean): readonly Copy[] {
    return this.#site.hosts.flatMap((host) => [host.copy(isSyncedOnly), ...host.shelf]);
  }
}

async function keysOf(
  copies: readonly Copy[],
  isCommittedOnly: boolean,
): Promise<readonly string[]> {
  const keys: string[] = [];
  for (const copy of copies)
    keys.push(...(await (isCommittedOnly ? copy.committedKeys() : copy.keys())));
  return keys;
}
