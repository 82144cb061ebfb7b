/**
 * The times on which the parts of an aggregator must agree. Each of the first three is longer than the one before,
 * so that the part nearest to a fault is the first to act on it.
 */

/** A follower that lags for this long leaves the in-sync set. */
export const lagMillis = 3_000;
/** A request that is not confirmed within this time fails, and its sender retries. */
export const requestMillis = 4_000;
/** A peer that owes a response for this long is down. */
export const silenceMillis = 5_000;

/** The interval of all regular checks. Waits are counted in ticks, so that a stalled process blames nobody. */
export const tickMillis = 250;
/** The interval of an entrance's heartbeats. No window closes beyond the last one, so this adds to the delay of results. */
export const heartbeatMillis = 500;
/** The pause before a failed call to the store is tried again. */
export const retryMillis = 1_000;
/** A sender that was asked to retry does so within this time. Prometheus needs five seconds at most. */
export const senderRetryMillis = 6_000;
/** The watermark of a silent entrance stands still for this long, in which its senders move to another one. */
export const goneEntranceMillis = 10_000;
/** How long windows wait if all senders or all entrances are silent, in latenesses: five minutes by default. */
export const patientLatenesses = 20;
/** The share by which one machine's clock may run faster than another's. */
export const maxDrift = 0.1;
/** A shard set whose replicas have all been down for this long is not waited for any more. */
export const lostMillis = 60_000;
/** How long after a move of shards the new owner waits for the former owner's last samples. */
export const formerOwnerMillis = 300_000;
/** The longest wait for a sender's backlog, for its retries, or for the store. */
export const patienceMillis = 600_000;
/** A long request to a peer is replaced at this age, because a server ends a request after five minutes. */
export const connectionMillis = 240_000;
