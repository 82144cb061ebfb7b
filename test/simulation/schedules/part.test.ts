import { partSchedules } from "./part-schedules.ts";
import { playSchedules } from "./play-schedules.ts";

playSchedules(partSchedules);
