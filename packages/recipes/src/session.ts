import {
  type CallOptions,
  checkOptions,
  type Client,
  holdOptionNames,
  type HoldOptions,
  type Lease,
  type LeaseReference,
  type OptionNames,
} from "@quorate/client";

/** Options of {@link openSession}. */
export interface SessionOptions extends HoldOptions {
  /** How long the session survives its process. The server may raise it. @default 60 */
  readonly ttlSeconds?: number;
  /** Takes over this existing lease, such as that of an earlier process. @default a new lease */
  readonly leaseId?: LeaseReference;
}

const sessionOptionNames: OptionNames<SessionOptions> = {
  ...holdOptionNames,
  ttlSeconds: true,
  leaseId: true,
};

/**
 * Opens a session: a lease that is kept alive, to which locks, leaderships and registrations are
 * bound. If it is lost in an outage, its keys are deleted as soon as the store is back.
 *
 * @throws LeaseLostError if the lease `leaseId` no longer exists.
 * @example
 * ```ts
 * import { connect } from "@quorate/client";
 * import { openSession } from "@quorate/recipes";
 *
 * await using client = connect({ endpoints: ["127.0.0.1:2379"] });
 * await using session = await openSession(client, { ttlSeconds: 10 });
 * session.lost.addEventListener("abort", () => console.error("stop all owned work"));
 * ```
 */
export async function openSession(client: Client, options: SessionOptions = {}): Promise<Session> {
  checkOptions("open a session", options, sessionOptionNames);
  const { leaseId, ttlSeconds, ...hold } = options;
  const lease =
    leaseId === undefined
      ? await client.lease.hold(ttlSeconds ?? 60, hold)
      : await client.lease.adopt(leaseId, hold);
  lease.revokeWhenLost?.();
  return new Session(client, lease);
}

/** A lease that is kept alive, for locks and elections. {@link openSession} makes one. */
export class Session implements AsyncDisposable {
  readonly client: Client;
  readonly lease: Lease;

  /** @internal */
  constructor(client: Client, lease: Lease) {
    this.client = client;
    this.lease = lease;
  }

  /** Id of the lease; keep it to resume the session after a restart. */
  get leaseId(): bigint {
    return this.lease.id;
  }

  /** Aborts before the server can end the session, or as soon as we learn that it has ended. */
  get lost(): AbortSignal {
    return this.lease.lost;
  }

  /**
   * Whether the session certainly exists. Checks the clock, so it is right even after a suspension.
   */
  isAlive(): boolean {
    return this.lease.isAlive();
  }

  /** Stops renewing the session without ending it, so that another process can resume it. */
  detach(): bigint {
    this.lease.release();
    return this.lease.id;
  }

  /** The session for `JSON.stringify`. `openSession` takes its `leaseId` as it is. */
  toJSON?(): { readonly leaseId: string; readonly ttlSeconds: number } {
    return { leaseId: String(this.leaseId), ttlSeconds: this.lease.ttlSeconds };
  }

  /**
   * Revokes the session's lease, which deletes every key bound to it. Idempotent.
   *
   * @throws The store's error. The client then retries in the background until it is closed.
   */
  async close(options: CallOptions = {}): Promise<void> {
    await this.lease.revoke(options);
  }

  /** Closes the session. A failure is only logged. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.lease[Symbol.asyncDispose]();
  }
}
