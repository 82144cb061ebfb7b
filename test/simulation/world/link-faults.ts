/** What a link between two machines does to what is sent on it (D4). */
import type { SeededRandom } from "../../support/sim/index.ts";

/** Faults of one direction of a link. Probabilities are per frame, of states per piece. */
export interface LinkFaults {
  /** Least time on the way. */
  readonly delayMinMillis: number;
  /** Mean of the exponential part on top of the least. */
  readonly delayMeanMillis: number;
  /** How often a frame takes `spikeMillis` longer. */
  readonly spikeProbability: number;
  readonly spikeMillis: number;
  /** Messages of consensus alone may be lost, doubled, or overtake each other. */
  readonly dropProbability: number;
  readonly duplicateProbability: number;
  readonly reorderProbability: number;
  /** The stream of a state breaks before a piece. */
  readonly snapshotCutProbability: number;
  /** A bit of the piece is turned over. */
  readonly snapshotCorruptProbability: number;
  /** Longest pause before a piece. */
  readonly snapshotPauseMillis: number;
}

/** A good local network. */
export const calmFaults: LinkFaults = {
  delayMinMillis: 0.1,
  delayMeanMillis: 0.4,
  spikeProbability: 0,
  spikeMillis: 0,
  dropProbability: 0,
  duplicateProbability: 0,
  reorderProbability: 0,
  snapshotCutProbability: 0,
  snapshotCorruptProbability: 0,
  snapshotPauseMillis: 2,
};

/** The same link between machines that are further apart. */
export function withDistance(faults: LinkFaults, roundTripMillis: number = 0): LinkFaults {
  return { ...faults, delayMinMillis: faults.delayMinMillis + roundTripMillis / 2 };
}

/** Draws a subset of the faults and their rates: random subsets find more than all of them (D7). */
export function drawLinkFaults(random: SeededRandom): LinkFaults {
  const maybe = (probability: number): number =>
    random.chance(0.5) ? random.nextFloat() * probability : 0;
  return {
    delayMinMillis: random.nextFloat() * random.pick([0.5, 2, 10]),
    delayMeanMillis: random.nextFloat() * random.pick([1, 5, 50]),
    spikeProbability: maybe(0.02),
    spikeMillis: random.between(10, 2_000),
    dropProbability: maybe(0.3),
    duplicateProbability: maybe(0.5),
    reorderProbability: maybe(0.5),
    snapshotCutProbability: maybe(0.2),
    snapshotCorruptProbability: maybe(0.2),
    snapshotPauseMillis: random.chance(0.3) ? random.between(10, 1_000) : 5,
  };
}

/** Draws the time on the way for a frame. */
export function drawDelay(faults: LinkFaults, random: SeededRandom): number {
  const { delayMinMillis, delayMeanMillis, spikeProbability, spikeMillis } = faults;
  const spread = -Math.log(1 - random.nextFloat()) * delayMeanMillis;
  const isSpike = spikeProbability > 0 && random.chance(spikeProbability);
  return delayMinMillis + spread + (isSpike ? spikeMillis : 0);
}
