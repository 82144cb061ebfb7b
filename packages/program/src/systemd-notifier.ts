/**
 * Tells systemd when a program serves and when it stops, for units with `Type=notify`.
 *
 * The protocol, sd_notify(3), is a datagram to a Unix socket, which Node cannot send. So each
 * message is sent by `systemd-notify`. As that is another process, the unit needs
 * `NotifyAccess=all`.
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { Logger } from "@quorate/platform";
import type { Environment } from "./sources.ts";

/** `systemd-notify` itself waits five seconds for systemd to read the message. */
const timeoutMillis = 10_000;

/**
 * Sends messages in order. It does nothing without `NOTIFY_SOCKET`, and a failure is only logged.
 */
export class SystemdNotifier {
  readonly #environment: Environment;
  readonly #logger: Logger;
  #sent: Promise<unknown> = Promise.resolve();
  #isStopping = false;

  constructor({ NOTIFY_SOCKET, PATH }: Environment, logger: Logger) {
    this.#environment = { NOTIFY_SOCKET, PATH };
    this.#logger = logger;
  }

  /** Says, in `systemctl status`, what the start waits for. */
  starting(status: string): void {
    this.#send(status);
  }

  /** Ends `systemctl start`, and lets the units start that are ordered after this one. */
  ready(status: string): void {
    this.#send(status, "READY=1");
  }

  /** Sends the last message. Resolves when all are sent, or have failed. */
  async stopping(): Promise<void> {
    this.#send("Stopping", "STOPPING=1");
    this.#isStopping = true;
    await this.#sent;
  }

  #send(status: string, ...states: readonly string[]): void {
    if (!this.#environment["NOTIFY_SOCKET"] || this.#isStopping) return;
    // A second line would be another assignment.
    const words = [...states, `STATUS=${status.replaceAll("\n", " ")}`];
    const options = { env: this.#environment, timeout: timeoutMillis };
    this.#sent = this.#sent
      .then(() => promisify(execFile)("systemd-notify", words, options))
      .catch((error: unknown) => {
        this.#logger.warn("cannot notify systemd; expected a working systemd-notify in PATH", {
          error: String(error).trim(),
          consequence: "a unit with Type=notify does not become active; Type=exec needs no message",
        });
      });
  }
}
