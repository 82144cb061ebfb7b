/**
 * The prefix of the keys at which running instances leave their id and URL, whether or not they
 * take part in an election.
 *
 * @param prefix - The prefix of all the aggregator's keys.
 */
export function presencePrefix(prefix: string): string {
  return `${prefix}instances/`;
}

/** The prefix of the keys at which running routers leave their id and URL. */
export function routerPrefix(prefix: string): string {
  return `${prefix}routers/`;
}

/**
 * The value of an instance's key in the election of its shard set. Without `wholeHistograms`, the
 * tools of 0.6.0 would create a placement that is sharded by series.
 *
 * @param replica - The name of its log.
 */
export function encodeCandidate(id: string, url: string, replica: string): string {
  return JSON.stringify({ id, url, wholeHistograms: true, replica });
}
