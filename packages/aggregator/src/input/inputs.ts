import type { Client } from "@quorate/client";
import type { Logger } from "@quorate/platform";
import type { Address, ListenTls } from "@quorate/program";
import {
  InputHandler,
  type InputHandlerDependencies,
  type InputHandlerOptions,
} from "./input-handler.ts";
import { OtlpGrpcListener } from "./otlp-grpc-listener.ts";
import type { OtlpOptions } from "./otlp-settings.ts";
import { type SenderCredentialFiles, SenderCredentials } from "./sender-credentials.ts";
import { SeriesTaps } from "./series-taps.ts";
import { StatsdListener } from "./statsd-listener.ts";

export interface InputsOptions extends InputHandlerOptions, SenderCredentialFiles, OtlpOptions {
  readonly listenTls?: ListenTls;
  readonly statsd: Address | undefined;
  readonly statsdMappingFile?: string | undefined;
}

export interface InputsDependencies extends Pick<
  InputHandlerDependencies,
  "write" | "onDelayed" | "onPrometheus" | "passesOriginals"
> {
  readonly client: Client;
  readonly logger: Logger;
  /** @default new ones */
  readonly taps?: SeriesTaps;
}

/** All the ways in which senders reach a process: HTTP, OTLP over gRPC, and StatsD. */
export class Inputs {
  readonly credentials: SenderCredentials;
  readonly taps: SeriesTaps;
  readonly handler: InputHandler;
  /** The caller starts it once it can ingest samples, because StatsD senders never retry. */
  readonly statsd: StatsdListener | undefined;
  readonly otlpGrpc: OtlpGrpcListener | undefined;

  constructor(options: InputsOptions, dependencies: InputsDependencies) {
    const { client, logger, write } = dependencies;
    const { clock, timers, tracer } = client.runtime;
    const credentials = new SenderCredentials(options, { clock, logger });
    this.credentials = credentials;
    this.taps = dependencies.taps ?? new SeriesTaps(timers);
    this.handler = new InputHandler(options, { ...dependencies, clock, tracer, credentials });
    this.statsd =
      options.statsd &&
      new StatsdListener(
        { ...options.statsd, mappingFile: options.statsdMappingFile },
        { clock, timers, logger, ingest: async (input) => void (await write(input)) },
      );
    this.otlpGrpc =
      options.otlpGrpcAddress &&
      new OtlpGrpcListener(options.otlpGrpcAddress, options.listenTls, {
        clock,
        logger,
        tracer,
        credentials,
        accept: (input) => this.handler.accept(input),
      });
  }

  async close(): Promise<void> {
    this.taps.close();
    await this.statsd?.close();
    await this.otlpGrpc?.close();
  }
}
