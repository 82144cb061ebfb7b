import { formatRefusedProgram, type RefusedProgram } from "@quorate/api";
import type { Client } from "../client.ts";
import { EtcdError } from "../errors.ts";

const reasons: ReadonlyMap<string, string> = new Map([
  ["authentication-failed", "sign-in"],
  ["no-password-user", "sign-in"],
  ["user-empty", "sign-in"],
  ["user-not-found", "sign-in"],
  ["permission-denied", "permission"],
]);

const deadlineMillis = 3_000;

/** Tells the members that the store refuses this program, so that the doctor can name it. */
export class RefusalAnnouncer {
  readonly #client: Client;
  readonly #own: Omit<RefusedProgram, "reason">;
  #isAnnounced = false;

  constructor(client: Client, own: Omit<RefusedProgram, "reason">) {
    this.#client = client;
    this.#own = own;
  }

  /**
   * Announces an error if it is a refusal. Members forget that after 30 s, so call it more often.
   */
  async failed(error: unknown, signal: AbortSignal): Promise<void> {
    const reason = error instanceof EtcdError ? reasons.get(error.code) : undefined;
    if (reason !== undefined) await this.announce(reason, signal);
  }

  /** Takes an announcement back. */
  async succeeded(signal: AbortSignal): Promise<void> {
    if (this.#isAnnounced) await this.announce("none", signal);
  }

  /** Announces a reason of {@link RefusedProgram}. */
  async announce(reason: string, signal: AbortSignal): Promise<void> {
    this.#isAnnounced = reason !== "none";
    const name = formatRefusedProgram({ ...this.#own, reason });
    await using anonymous = this.#client.withToken(undefined);
    // The members refuse these attempts too, as they are meant to.
    await Promise.allSettled(
      anonymous.endpoints.map((endpoint) =>
        anonymous.auth.authenticate({ name, password: "" }, { endpoint, signal, deadlineMillis }),
      ),
    );
  }
}
