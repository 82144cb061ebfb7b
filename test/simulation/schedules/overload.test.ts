import { overloadSchedules } from "./overload-schedules.ts";
import { playSchedules } from "./play-schedules.ts";

playSchedules(overloadSchedules);
