/** Derives the troubles of a run with `--focus disasters` from its seed, as plain data. */
import { SeededRandom } from "../../support/sim/index.ts";
import { plainPlan, type Plan } from "../plan/plan.ts";

/** Kinds of troubles; each is counted as a fault. */
export const troubleKinds = [
  "lost-disks",
  "unmounted-volumes",
  "old-images",
  "restore-by-hand",
  "partition",
  "outage",
  "crash-in-recovery",
  "recover",
] as const;

/** One trouble. What it leaves open is drawn when it strikes. */
export interface Trouble {
  readonly kind: (typeof troubleKinds)[number];
  readonly atMillis: number;
  /** How long hosts stay down, volumes away, or the network split. */
  readonly lastMillis: number;
  /** The places of the hosts that it strikes, from 0. */
  readonly places: readonly number[];
}

/** What a plan has beside the settings of members. */
export interface Disasters {
  /** 0 for no scheduled backups. */
  readonly backupMillis: number;
  /** Whether `initial-cluster-state: existing` is set once the cluster is founded. */
  readonly isExistingSet: boolean;
  readonly troubles: readonly Trouble[];
}

/** The cluster is founded, and has some writes, before the first trouble. */
const firstMillis = 8_000;

/** Draws the plan of a seed. */
export function drawDisasters(seed: bigint): Plan {
  const random = new SeededRandom(seed).split("disasters");
  const members = random.pick([1, 3, 3, 3, 5]);
  const all = Array.from({ length: members }, (_, place) => place);
  const some = (): number[] => random.shuffle([...all]).slice(0, random.between(1, members));
  // A random subset of the kinds finds more than all of them at once.
  const kinds = troubleKinds.filter(() => random.chance(0.6));
  const troubles: Trouble[] = [];
  let atMillis = firstMillis;
  for (let left = random.between(1, 6); left > 0; left -= 1) {
    atMillis += random.nextInt(random.pick([1_000, 5_000, 12_000]));
    const kind = random.pick(kinds.length > 0 ? kinds : troubleKinds);
    const lastMillis = random.nextInt(random.pick([1_000, 10_000, 25_000]));
    const places = some();
    troubles.push({ kind, atMillis, lastMillis, places });
    // The operator responds, at one host or at two.
    const hosts = random.shuffle([...all]).slice(0, random.pick([0, 1, 1, 2]));
    for (const place of hosts) {
      const afterMillis = random.nextInt(random.pick([3_000, 8_000]));
      troubles.push({
        kind: "recover",
        atMillis: atMillis + afterMillis,
        lastMillis,
        places: [place],
      });
    }
  }
  const compaction = random.chance(0.5) ? { snapshotCount: 20, catchupEntries: 5 } : {};
  const syncMillis = [0, random.pick([2, 2, 40])] as const;
  return {
    ...{ ...plainPlan, seed: seed.toString(), members, workloads: [] },
    timing: { ...plainPlan.timing, ...compaction },
    machine: { ...plainPlan.machine, syncMillis, commitIntervalMillis: random.pick([100, 2_000]) },
    faultyMillis: atMillis + random.between(8_000, 20_000),
    disasters: {
      backupMillis: random.pick([0, 4_000, 15_000, 3_600_000]),
      isExistingSet: random.chance(0.3),
      troubles: troubles.toSorted((one, other) => one.atMillis - other.atMillis),
    },
  };
}
