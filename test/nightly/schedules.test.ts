/**
 * The simulation's schedules of discovery and failed seeds with routers, for which `.ci/run` lacks
 * the time.
 */
import { playFailedSeeds } from "../simulation/failed-seeds.ts";
import { deputySchedules } from "../simulation/schedules/deputy-schedules.ts";
import { mirrorSchedules } from "../simulation/schedules/discovery-schedules.ts";
import { playSchedules } from "../simulation/schedules/play-schedules.ts";

playSchedules([...deputySchedules, ...mirrorSchedules]);
playFailedSeeds({ hasRouters: true });
