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
