/**
 * A leader has found another leader in the same term. That can happen only if voters have lost
 * their votes.
 */
export class TwinLeaderError extends Error {
  override readonly name = "TwinLeaderError";
  readonly code = "twin-leader";

  constructor(other: bigint, term: number) {
    super(
      `Cannot go on as the leader: there are two leaders in term ${term}, this member and ${other.toString(16)}. ` +
        "The disks of other members were put back to older copies, and this one may hold the last copy of writes; " +
        'keep its data, start it again, and run "quoratectl doctor"',
    );
  }
}
