import { playSchedules } from "./play-schedules.ts";
import { replicaSchedules } from "./replica-schedules.ts";

playSchedules(replicaSchedules);
