/** Checks the processes with `--join` that run no member. */
import type { Facts } from "../facts/gather.ts";
import { type Finding, step } from "../finding.ts";
import { recoverCommand, releaseOf } from "../place.ts";

/**
 * The finding that outweighs all others about members; undefined if the processes that wait are no
 * more than members that are down.
 */
export function checkStandbys({ cluster: { standbys = [], members } }: Facts): Finding | undefined {
  const has = (reason: string): boolean => standbys.some((each) => each.reason === reason);
  const critical = (code: string, summary: string, ...steps: Finding["steps"]): Finding => {
    const details = standbys.map(({ url, message }) => `${url}: ${message}`);
    return { code, severity: "critical", summary, details, steps };
  };
  const choose = step(
    "Choose the data to keep; this first shows what would be lost:",
    recoverCommand,
  );
  if (has("recovering"))
    return critical("recovering", "A recovery is under way.", step("Wait, and look again."));
  if (has("other-cluster"))
    return critical(
      "different-clusters",
      "The members are in different clusters, so some serve no clients.",
      choose,
    );
  if (has("last-copy"))
    return critical(
      "last-copy",
      "A member holds writes that the majority has lost, and serves no clients.",
      choose,
    );
  if (standbys.length === 0 || members.length > 0) return undefined;
  const release = releaseOf(standbys[0]?.url ?? "");
  const anew = `To begin with an empty store, uninstall ${release}, delete its volumes and the config map ${release}-state, and install it again.`;
  return critical(
    "no-data",
    "No member serves: those that respond have no usable data.",
    step(
      "If the cluster is new, start all its members. If volumes are not mounted, mount them, and restart the members.",
    ),
    step(
      "If the data are lost, restore the newest backup that a member has; this first shows what would be lost:",
      recoverCommand,
    ),
    step("If none has a backup, restore a copy of your own:", `${recoverCommand} --backup FILE`),
    ...(release === undefined ? [] : [step(anew)]),
  );
}
