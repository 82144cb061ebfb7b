import type { IncomingMessage } from "node:http";
import type { Writable } from "node:stream";
import type { WireError } from "@quorate/api";

const plainHeaders = new Set(["authorization", "traceparent", "tracestate"]);

/** A client of the JSON gateway, as methods see their caller. */
export class HttpCaller {
  readonly #request: IncomingMessage;
  readonly #deadlineMillis: number | undefined;
  readonly #onCancel: (() => void)[] = [];
  #isCancelled = false;
  /** What stands for the user, if it came in another way than in a header for it. */
  token: string | undefined;

  /**
   * @param response - What the client gets. If it closes early, the client has left.
   * @param onDeadline - Called when the time is up that the client gave.
   */
  constructor(
    request: IncomingMessage,
    response: Writable,
    onDeadline: (error: WireError) => void,
  ) {
    this.#request = request;
    response.once("close", () => {
      if (!response.writableFinished) this.cancel();
    });
    const timeoutMillis = parseTimeout(request.headers["grpc-timeout"]);
    if (timeoutMillis === undefined) return;
    this.#deadlineMillis = performance.now() + timeoutMillis;
    const timer = setTimeout(() => {
      this.cancel();
      onDeadline({ code: 4, message: "context deadline exceeded" });
    }, timeoutMillis);
    response.once("close", () => clearTimeout(timer));
  }

  get peer(): string {
    const { remoteAddress, remotePort } = this.#request.socket;
    if (remoteAddress === undefined) return "unknown";
    return `${remoteAddress.includes(":") ? `[${remoteAddress}]` : remoteAddress}:${remotePort}`;
  }

  /** A certificate is not lent to the clients of a gateway. */
  get peerCommonName(): undefined {
    return undefined;
  }

  get isCancelled(): boolean {
    return this.#isCancelled;
  }

  /** `Authorization`, W3C trace context, and what the client sends as `Grpc-Metadata-<name>`. */
  header(name: string): string | undefined {
    if (name === "token" && this.token !== undefined) return this.token;
    const { headers } = this.#request;
    const value =
      headers[`grpc-metadata-${name}`] ?? (plainHeaders.has(name) ? headers[name] : undefined);
    return Array.isArray(value) ? value[0] : value;
  }

  remainingMillis(): number | undefined {
    if (this.#deadlineMillis === undefined) return undefined;
    return Math.max(0, this.#deadlineMillis - performance.now());
  }

  onCancel(listener: () => void): void {
    if (this.#isCancelled) queueMicrotask(listener);
    else this.#onCancel.push(listener);
  }

  /** Ends the calls that are made for this client. */
  cancel(): void {
    if (this.#isCancelled) return;
    this.#isCancelled = true;
    for (const listener of this.#onCancel) listener();
  }
}

const unitMillis: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 0.001,
  n: 0.000001,
};

/** Reads gRPC's form of a timeout, such as `5S`. */
function parseTimeout(value: string | string[] | undefined): number | undefined {
  const [, digits, unit = ""] = /^(\d{1,8})([HMSmun])$/.exec(String(value)) ?? [];
  const millis = Number(digits) * (unitMillis[unit] ?? Number.NaN);
  // Longer than timers can wait is no limit.
  return millis <= 2 ** 31 - 1 ? millis : undefined;
}
