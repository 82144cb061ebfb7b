import { clocks } from "./clocks.ts";
import { latency } from "./distance.ts";
import { fullDisk, tightDisk } from "./full-disk.ts";
import { kill, killClients, outage } from "./kill.ts";
import { lossyLink, resets, slowLink } from "./links.ts";
import { blackout, cutOffHost, oneWayPartition, partition } from "./partition.ts";
import { pause } from "./pause.ts";
import { quota } from "./quota.ts";
import { renewal } from "./renewal.ts";
import { damage, lostDisk, replace } from "./replacement.ts";
import { restore } from "./restore.ts";
import { rollingRestart, upgrade } from "./rolling.ts";
import type { Trouble } from "./trouble.ts";

/** The troubles that happen one at a time. The upgrade comes first. */
export const troubles: Readonly<Record<string, Trouble>> = {
  upgrade,
  "rolling-restart": rollingRestart,
  partition,
  "one-way": oneWayPartition,
  blackout,
  "cut-off-host": cutOffHost,
  "slow-link": slowLink,
  "lossy-link": lossyLink,
  resets,
  pause,
  kill,
  "kill-clients": killClients,
  outage,
  "tight-disk": tightDisk,
  "full-disk": fullDisk,
  "lost-disk": lostDisk,
  damage,
  replace,
  quota,
  restore,
};

/** The troubles that excuse nothing. Each happens three times, beside one of the others. */
export const harmless: Readonly<Record<string, Trouble>> = { latency, clocks, renewal };
