import type { MemberId } from "@quorate/raft";

/**
 * This member holds committed entries that the majority has lost. It must stop, and its data must
 * stay where they are: they may be the only copy of acknowledged writes.
 */
export class LastCopyError extends Error {
  override readonly name = "LastCopyError";
  readonly code = "last-copy";

  /** @param peers - The members whose history differs; at least one. */
  constructor(memberId: MemberId, peers: readonly MemberId[]) {
    const others = peers.map((id) => id.toString(16)).join(", ");
    super(
      `Cannot go on as member ${memberId.toString(16)}: it holds committed writes that other ` +
        `members (${others}) have lost or replaced, as after their disks were put back to older ` +
        'copies; its data are kept and may be the last copy, so run "quoratectl recover"',
    );
  }
}
