import { consulSchedules } from "./consul-schedules.ts";
import { playSchedules } from "./play-schedules.ts";

playSchedules(consulSchedules);
