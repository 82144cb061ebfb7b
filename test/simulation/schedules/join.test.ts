import { joinSchedules } from "./join-schedules.ts";
import { playSchedules } from "./play-schedules.ts";

playSchedules(joinSchedules);
