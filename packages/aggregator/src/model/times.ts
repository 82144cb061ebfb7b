/**
 * The times on which the parts of an aggregator must agree. Each of the first three is longer than
 * the one before, so that the part nearest to a fault is the first to act on it.
 */

/** A follower that lags for this long leaves the in-sync set. */
export const lagMillis = 3_000;
/** A request that is not confirmed within this time fails, and its sender retries. */
export const requestMillis = 4_000;
/** A peer that owes a response for this long is down. */
export const silenceMillis = 5_000;

/**
 * The interval of all periodic checks. Waits are counted in ticks, so that a process does not
 * mistake its own stall for a peer's silence.
 */
export const tickMillis = 250;
/**
 * The interval of an entrance's heartbeats. No window closes past the last heartbeat, so this
 * delays results.
 */
export const heartbeatMillis = 500;
/** The pause before a failed call to the store is tried again. */
export const retryMillis = 1_000;
/**
 * A sender that was told to retry gets at least this long. Prometheus needs at most five seconds.
 */
export const senderRetryMillis = 6_000;
/**
 * How long a silent entrance's watermark holds windows open, so that its senders can move to
 * another one.
 */
export const goneEntranceMillis = 10_000;
/**
 * How long windows wait if all senders or all entrances are silent, in multiples of the lateness.
 * With the default lateness, that is five minutes.
 */
export const patientLatenesses = 20;
/** The share by which one machine's clock may run faster than another's. */
export const maxDrift = 0.1;
/** A shard set whose replicas have all been down for this long is no longer waited for. */
export const lostMillis = 60_000;
/** How long after a move of shards the new owner waits for the former owner's last samples. */
export const formerOwnerMillis = 300_000;
/** The longest wait for a sender's backlog, for its retries, or for the store. */
export const patienceMillis = 600_000;
/**
 * A long-running request to a peer is replaced at this age, because servers time out after five
 * minutes.
 */
export const connectionMillis = 240_000;
/** Prometheus and Mimir accept samples that are up to an hour old. */
export const acceptedMillis = 3_600_000;
