import type { Day } from "../day.ts";
import { siteOf } from "../hosts.ts";
import { oneWay } from "../network.ts";
import { type Trouble, wait } from "./trouble.ts";

/** Puts the sites apart, until the result of `apply` is disposed of. */
export function distance(roundTripMillis: number, jitterMillis: number) {
  return {
    says: `the sites are ${roundTripMillis} ms apart, with ${jitterMillis} ms of jitter each way`,
    apply: ({ hosts, network }: Day): Disposable => {
      const links = oneWay(hosts.all, hosts.all).filter(
        ([from, to]) => siteOf(from) !== siteOf(to),
      );
      return network.shape(links, { delayMillis: roundTripMillis / 2, jitterMillis });
    },
  };
}

export const latency: Trouble = (random) => {
  const { says, apply } = distance(random.between(20, 300), random.between(0, 50));
  const seconds = random.between(8, 16);
  return {
    says: `${says}, for ${seconds} s`,
    play: async (day) => {
      using _far = apply(day);
      await wait(seconds);
    },
  };
};
