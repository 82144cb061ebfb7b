import { backupSchedules } from "./backup-schedules.ts";
import { playSchedules } from "./play-schedules.ts";

playSchedules(backupSchedules);
