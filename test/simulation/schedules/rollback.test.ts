import { playSchedules } from "./play-schedules.ts";
import { rollbackSchedules } from "./rollback-schedules.ts";

playSchedules(rollbackSchedules);
