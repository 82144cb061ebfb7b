/**
 * A load balancing policy for grpc-js that follows the weights of the catalog. Its own
 * `round_robin` has no weights, and `weighted_round_robin` takes them from load reports.
 */
import type * as Grpc from "@grpc/grpc-js";
import type { ChannelOptions, experimental } from "@grpc/grpc-js";
import { WeightedRoundRobin } from "../weighted-round-robin.ts";

/** The module `@grpc/grpc-js`. */
export type GrpcModule = Pick<typeof Grpc, "experimental" | "connectivityState">;

/** The name of the policy in a service config. */
export const policyName = "quorate_weighted";

/** An endpoint as the resolver reports it. */
export interface WeightedEndpoint extends experimental.Endpoint {
  readonly weight?: number;
}

interface Backend {
  readonly leaf: experimental.LeafLoadBalancer;
  weight: number;
}

/** Makes the policy known to a copy of grpc-js. Idempotent. */
export function registerBalancer(grpc: GrpcModule): void {
  grpc.experimental.registerLoadBalancerType(
    policyName,
    class extends WeightedBalancer {
      constructor(helper: experimental.ChannelControlHelper) {
        super(grpc, helper);
      }
    },
    WeightedConfig,
  );
}

class WeightedConfig implements experimental.TypedLoadBalancingConfig {
  static createFromJson(): WeightedConfig {
    return new WeightedConfig();
  }

  getLoadBalancerName(): string {
    return policyName;
  }

  toJsonObject(): object {
    return { [policyName]: {} };
  }
}

/** Keeps a connection to every endpoint, and picks among those that are ready. */
class WeightedBalancer implements experimental.LoadBalancer {
  readonly #grpc: GrpcModule;
  readonly #helper: experimental.ChannelControlHelper;
  readonly #leafHelper: experimental.ChannelControlHelper;
  readonly #backends = new Map<string, Backend>();
  readonly #rotation = new WeightedRoundRobin<experimental.LeafLoadBalancer>();
  #note = "";
  #lastError = "";
  #isUpdating = false;

  constructor(grpc: GrpcModule, helper: experimental.ChannelControlHelper) {
    this.#grpc = grpc;
    this.#helper = helper;
    this.#leafHelper = grpc.experimental.createChildChannelControlHelper(helper, {
      updateState: (_state, _picker, error) => {
        this.#lastError = error ?? this.#lastError;
        if (!this.#isUpdating) this.#publish();
      },
    });
  }

  updateAddressList(
    endpoints: experimental.StatusOr<WeightedEndpoint[]>,
    _config: experimental.TypedLoadBalancingConfig,
    options: ChannelOptions,
    note: string,
  ): boolean {
    const { endpointToString, LeafLoadBalancer } = this.#grpc.experimental;
    this.#note = endpoints.ok ? note : endpoints.error.details;
    // After an error of the resolver, the last endpoints stay.
    if (endpoints.ok) {
      this.#isUpdating = true;
      const gone = new Map(this.#backends);
      for (const endpoint of endpoints.value) {
        const key = endpointToString(endpoint);
        const known = this.#backends.get(key)?.leaf;
        const leaf = known ?? new LeafLoadBalancer(endpoint, this.#leafHelper, options, note);
        this.#backends.set(key, { leaf, weight: endpoint.weight ?? 1 });
        gone.delete(key);
        if (known === undefined) leaf.startConnecting();
      }
      for (const [key, { leaf }] of gone) {
        this.#backends.delete(key);
        leaf.destroy();
      }
      this.#isUpdating = false;
    }
    this.#publish();
    return true;
  }

  exitIdle(): void {
    for (const { leaf } of this.#backends.values())
      if (leaf.getConnectivityState() === this.#grpc.connectivityState.IDLE) leaf.exitIdle();
  }

  resetBackoff(): void {
    // Each connection has its own.
  }

  destroy(): void {
    for (const { leaf } of this.#backends.values()) leaf.destroy();
    this.#backends.clear();
  }

  getTypeName(): string {
    return policyName;
  }

  #publish(): void {
    const { QueuePicker, UnavailablePicker } = this.#grpc.experimental;
    const { READY, CONNECTING, TRANSIENT_FAILURE } = this.#grpc.connectivityState;
    const all = Array.from(this.#backends, ([key, { leaf, weight }]) => ({
      key,
      weight,
      value: leaf,
    }));
    const usable = all.filter(({ value }) => value.getConnectivityState() !== TRANSIENT_FAILURE);
    // An endpoint without weight is the last resort, even if it is the first to connect.
    const hasWeights = usable.some(({ weight }) => weight > 0);
    const ready = usable.filter(
      ({ value, weight }) => value.getConnectivityState() === READY && (weight > 0 || !hasWeights),
    );
    this.#rotation.update(ready);
    const queue = new QueuePicker(this);
    if (ready.length > 0) {
      const pick: experimental.Picker["pick"] = (call) =>
        (this.#rotation.pick()?.getPicker() ?? queue).pick(call);
      this.#helper.updateState(READY, { pick }, null);
    } else if (usable.length > 0) {
      this.#helper.updateState(CONNECTING, queue, null);
    } else {
      const details =
        all.length === 0 ? this.#note : `Cannot connect to ${this.#note}: ${this.#lastError}`;
      this.#helper.updateState(TRANSIENT_FAILURE, new UnavailablePicker({ details }), details);
    }
    this.exitIdle();
  }
}
