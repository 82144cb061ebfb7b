import { discoverySchedules } from "./discovery-schedules.ts";
import { playSchedules } from "./play-schedules.ts";

playSchedules(discoverySchedules);
