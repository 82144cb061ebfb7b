/** A load balancer in front of routers or replicas. */
import type { SeededRandom } from "../../support/sim/index.ts";

import type { SenderTarget } from "./aggregator-sender.ts";

/** A router or a replica behind a load balancer. */
export interface Backend extends SenderTarget {
  readonly isReady: boolean;
}

/**
 * Keeps a sender on its connection, as a Service of Kubernetes does. Some senders open a new one
 * now and then, or after each success. A refusal moves no sender unless it ends the connection, and
 * the next may lead to the same backend.
 */
export function balancerOf(backends: readonly Backend[], random: SeededRandom): SenderTarget {
  const switchChance = random.pick([0, 0.1, 1]);
  let current = random.pick(backends);
  let wasRefused = false;
  return {
    name: "balancer",
    take: (input, respond) => {
      const ready = backends.filter(({ isReady }) => isReady);
      if (!ready.includes(current) || (!wasRefused && random.chance(switchChance)))
        current = ready[(ready.indexOf(current) + 1) % ready.length] ?? current;
      if (!ready.includes(current)) return respond(false);
      current.take(input, (isTaken, isClosed) => {
        wasRefused = !isTaken;
        if (isClosed === true) current = random.pick(backends);
        respond(isTaken);
      });
    },
  };
}
