import { closingSchedules } from "./closing-schedules.ts";
import { playSchedules } from "./play-schedules.ts";

playSchedules(closingSchedules);
