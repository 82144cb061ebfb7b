/** The simulation's schedules of discovery for which `npm test` lacks the time. */
import { deputySchedules } from "../simulation/schedules/deputy-schedules.ts";
import { mirrorSchedules } from "../simulation/schedules/discovery-schedules.ts";
import { playSchedules } from "../simulation/schedules/play-schedules.ts";

playSchedules([...deputySchedules, ...mirrorSchedules]);
