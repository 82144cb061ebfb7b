import type { SeededRandom } from "../../support/sim/index.ts";
import type { FaultKind } from "../plan/fault.ts";
import type { Machine } from "../world/machine.ts";
import type { World } from "../world/world.ts";

/** A fault that is due. */
export interface Blow {
  readonly world: World;
  /** The machine that it is aimed at. */
  readonly machine: Machine;
  /** The fault's own stream: its details are drawn from it. */
  readonly random: SeededRandom;
  readonly forMillis: number;
  /** Call this when the fault strikes somebody: only then is it reported and counted. */
  readonly hit: () => void;
}

/** Undoes a fault; called once. */
export type Undo = () => void;

/** Carries a fault out, now or when what it waits for comes about. @returns What undoes it */
export type Strike = (blow: Blow) => Undo | undefined;

/** The strikes of some kinds. */
export type Strikes<Kind extends FaultKind> = Readonly<Record<Kind, Strike>>;
