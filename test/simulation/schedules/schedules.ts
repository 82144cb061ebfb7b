import { backupSchedules } from "./backup-schedules.ts";
import { closingSchedules } from "./closing-schedules.ts";
import { consensusSchedules } from "./consensus-schedules.ts";
import { consulSchedules } from "./consul-schedules.ts";
import { deputySchedules } from "./deputy-schedules.ts";
import { discoverySchedules, mirrorSchedules } from "./discovery-schedules.ts";
import { jobSchedules } from "./job-schedules.ts";
import { joinSchedules } from "./join-schedules.ts";
import type { Schedule } from "./schedule.ts";
import { overloadSchedules } from "./overload-schedules.ts";
import { partSchedules } from "./part-schedules.ts";
import { recoverySchedules } from "./recovery-schedules.ts";
import { replicaSchedules } from "./replica-schedules.ts";
import { rollbackSchedules } from "./rollback-schedules.ts";
import { serviceSchedules } from "./service-schedules.ts";
import { storageSchedules } from "./storage-schedules.ts";
import { watchSchedules } from "./watch-schedules.ts";

/** All schedules. */
export const schedules: readonly Schedule[] = [
  ...consensusSchedules,
  ...storageSchedules,
  ...watchSchedules,
  ...serviceSchedules,
  ...recoverySchedules,
  ...backupSchedules,
  ...discoverySchedules,
  ...mirrorSchedules,
  ...deputySchedules,
  ...partSchedules,
  ...overloadSchedules,
  ...consulSchedules,
  ...jobSchedules,
  ...joinSchedules,
  ...rollbackSchedules,
  ...closingSchedules,
  ...replicaSchedules,
];
