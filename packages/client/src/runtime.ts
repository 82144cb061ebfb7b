import type { Clock, Logger, Random, Timers } from "@quorate/platform";
import type { Tracer } from "@opentelemetry/api";

import type { Channel } from "./endpoints/channel.ts";
import type { ResolvedOptions } from "./resolved-options.ts";

/** What the client needs from its environment. @internal */
export interface Runtime {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly createChannel: ChannelFactory;
  readonly logger: Logger | undefined;
  readonly tracer: Tracer | undefined;
  /**
   * Tells a channel that all connections are slow, so that it keeps one whose ping is late.
   * @default never
   */
  readonly isStoreSlow?: () => boolean;
}

/**
 * Creates the channel of an endpoint, without connecting yet.
 *
 * @param endpoint - As the user of the client wrote it. `parseEndpoint` parses it.
 * @internal
 */
export type ChannelFactory = (
  endpoint: string,
  options: ResolvedOptions,
  runtime: Runtime,
) => Channel;
