import type { IncomingMessage } from "node:http";
import type { Tracer } from "@opentelemetry/api";
import { type Call, type Route, route, securityHeaders } from "@quorate/http";
import { type Clock, inSpan, inTraceOf, type Logger } from "@quorate/platform";
import {
  responseToFailure,
  responseToTaken,
  type HttpResponse,
  packedHttpInput,
  type InputCounts,
  inputPaths,
  readHttpBody,
  type SeriesBatch,
} from "@quorate/samples";
import type { SenderInput } from "../model/backoff.ts";
import { NotReadyError } from "../model/not-ready-error.ts";
import { MixedResources } from "./mixed-resources.ts";
import type { SenderCredentials } from "./sender-credentials.ts";
import { SenderLimit } from "./sender-limit.ts";

export interface InputHandlerOptions {
  /** The samples per second that each sender may write; 0 for no limit. */
  readonly maxSenderRate: number;
  readonly otlpPromoteResourceAttributes: readonly string[];
  readonly passesOriginals: boolean;
}

export interface InputHandlerDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly tracer: Tracer | undefined;
  readonly credentials: SenderCredentials;
  /** Ingests a request. Resolves when it may be acknowledged. */
  write(input: SenderInput, inspect?: (batch: SeriesBatch) => void): Promise<InputCounts>;
  /** Replaces the option of that name on a router, which learns it from its shard sets. */
  passesOriginals?(): boolean;
  /** Called for each request that must be retried because its sender exceeds the rate limit. */
  onDelayed(source: string): void;
  /** Called for each request from a Prometheus, with the host and the path that it names. */
  onPrometheus?(url: string): void;
}

const commonHeaders = securityHeaders.flat();
/** Senders choose the `Host` header, so only as much is kept as a host name and a port may have. */
const maxHostLength = 260;

function writeUrlOf(host: string, path: string): string {
  return host.slice(0, maxHostLength).toLowerCase() + path;
}

/** Serves the write endpoints, and applies the rate limit of each sender. */
export class InputHandler {
  readonly #options: InputHandlerOptions;
  readonly #dependencies: InputHandlerDependencies;
  readonly #limit: SenderLimit;
  readonly #mixed: MixedResources;

  constructor(options: InputHandlerOptions, dependencies: InputHandlerDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#limit = new SenderLimit(options.maxSenderRate, dependencies.clock);
    this.#mixed = new MixedResources(dependencies.clock, dependencies.logger);
  }

  /** The HTTP paths that accept samples. */
  routes(): readonly Route[] {
    // Accept every method here, because each protocol has its own error response for a wrong one.
    return inputPaths.map((path) =>
      route({
        methods: "any",
        path,
        isPrepared: true,
        access: this.#dependencies.credentials,
        handle: (call) => this.#serve(call),
      }),
    );
  }

  /**
   * Ingests a request from any transport. The transport must have checked the credentials.
   *
   * @throws NotReadyError if the sender should retry later; InputError if the request is invalid.
   */
  async accept(received: SenderInput): Promise<InputCounts> {
    const { otlpPromoteResourceAttributes: promotedAttributes, passesOriginals } = this.#options;
    const isOtlp = received.format.startsWith("otlp");
    const input: SenderInput = isOtlp
      ? { ...received, sender: "collector", otlp: { promotedAttributes } }
      : received;
    const { source } = input;
    if (this.#limit.isExceeded(source)) {
      this.#dependencies.onDelayed(source);
      const rate = this.#options.maxSenderRate;
      throw new NotReadyError(`${source} sends more than ${rate} a second`);
    }
    const passes = this.#dependencies.passesOriginals?.() ?? passesOriginals;
    const counts = await this.#dependencies.write(
      input,
      isOtlp ? (batch) => this.#mixed.check(input, batch, passes) : undefined,
    );
    this.#limit.add(source, counts.samples + counts.histograms);
    return counts;
  }

  async #serve({ request, response, path }: Call): Promise<void> {
    const { tracer } = this.#dependencies;
    const respond = (): Promise<HttpResponse> => this.#respond(request, path);
    const { status, headers, body } = await (tracer === undefined
      ? respond()
      : inTraceOf(request.headers, () => inSpan(tracer, `POST ${path}`, {}, respond)));
    response.writeHead(status, [...commonHeaders, ...Object.entries(headers).flat()]).end(body);
  }

  async #respond(request: IncomingMessage, path: string): Promise<HttpResponse> {
    const { headers, method = "" } = request;
    const isVmagent = headers["user-agent"]?.startsWith("vmagent") === true;
    const isPrometheus = headers["user-agent"]?.startsWith("Prometheus/") === true;
    const prometheusUrl = isPrometheus ? writeUrlOf(headers.host ?? "", path) : undefined;
    if (prometheusUrl !== undefined) this.#dependencies.onPrometheus?.(prometheusUrl);
    try {
      const body = await readHttpBody(request);
      const input = packedHttpInput({
        method,
        path,
        headers,
        body,
        source: request.socket.remoteAddress ?? "",
        receivedMillis: this.#dependencies.clock.wallMillis(),
      });
      const sender = isVmagent ? "vmagent" : undefined;
      const counts = await this.accept({ ...input, sender, prometheusUrl });
      return responseToTaken(input.format, counts);
    } catch (error) {
      return responseToFailure({ path, headers }, error);
    }
  }
}
