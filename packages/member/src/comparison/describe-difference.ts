import type { MembershipView } from "@quorate/state-machine";
import { differences, type MemberDigest } from "./digest.ts";
import type { Verdict } from "./find-reference.ts";

/** The log line for members that differ: who, in what, and a remedy that destroys no copy. */
export function describeDifference(
  { differing, reference }: Verdict,
  members: MembershipView,
): { readonly message: string; readonly fields: Readonly<Record<string, string>> } {
  const nameOf = ({ id }: MemberDigest): string => `${members.get(id)?.name} (${id.toString(16)})`;
  const namesOf = (digests: readonly MemberDigest[]): string => digests.map(nameOf).join(", ");
  const all = [...reference, ...differing];
  const parts = all.flatMap((a) => all.flatMap((b) => differences(a.digest, b.digest)));
  const states = all.map(
    (each) => `${nameOf(each)}: revision ${each.digest.revision}, ${each.digest.keyCount} keys`,
  );
  const fields = { "differs-in": [...new Set(parts)].join(", "), members: states.join("; ") };
  const stopped = "the CORRUPT alarm stops all writes";
  if (reference.length === 0) {
    return {
      message:
        `members ${namesOf(differing)} have different data, and no majority shows which is ` +
        `right: they have stopped serving, and ${stopped}`,
      fields: {
        ...fields,
        remedy:
          "start any member that is down, to break the tie; " +
          "or stop all members, start the one with the right data with " +
          "--force-new-cluster, run `quoratectl alarm disarm`, move the data directories of the " +
          "others aside, and add them again",
      },
    };
  }
  const [subject, has, it] =
    differing.length > 1 ? ["members", "have", "each"] : ["member", "has", "it"];
  return {
    message:
      `${subject} ${namesOf(differing)} ${has} other data than ${namesOf(reference)} and ` +
      `${has} stopped serving; ${stopped}`,
    fields: {
      ...fields,
      remedy:
        `run \`quoratectl member replace NAME\` for ${it}, which keeps its old data aside; do not ` +
        "delete them before you have checked the data that remain",
    },
  };
}
