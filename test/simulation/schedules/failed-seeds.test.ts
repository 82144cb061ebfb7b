import { playFailedSeeds } from "../failed-seeds.ts";

playFailedSeeds({ hasRouters: false });
