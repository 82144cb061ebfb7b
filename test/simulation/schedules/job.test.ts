import { jobSchedules } from "./job-schedules.ts";
import { playSchedules } from "./play-schedules.ts";

playSchedules(jobSchedules);
