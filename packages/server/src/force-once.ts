/**
 * `--force-new-cluster` works once. If it stayed in the settings, a later restart without the other
 * members would make this one go on alone with whatever it has. The file `member/forced` says that
 * the flag has been used.
 */
import { forceNewCluster, type OpenedStorage } from "@quorate/member";
import { replaceFile } from "@quorate/platform";
import type { MemberOptions } from "./config/options.ts";
import { checkMajorityIsLost, type JoinDependencies } from "./join.ts";

/**
 * Removes all other members, if the flag is set and was not at the last start.
 * @returns The storage to start from.
 */
export async function forceOnce(
  storage: OpenedStorage,
  { isNewClusterForced, dataDirectory }: MemberOptions,
  dependencies: JoinDependencies,
): Promise<OpenedStorage> {
  const { clusterId, memberId, state, fileSystem } = storage;
  const { logger } = dependencies;
  const marker = `${dataDirectory}/member/forced`;
  const isUsed = (await fileSystem.stat(marker)) !== undefined;
  if (isNewClusterForced !== true) {
    if (isUsed) await fileSystem.remove(marker);
    return storage;
  }
  if (isUsed) {
    logger.warn(
      "--force-new-cluster has been used already, and is ignored; to use it again, first start once without it",
    );
    return storage;
  }
  const others = state.members.members.filter(({ id }) => id !== memberId);
  await checkMajorityIsLost(clusterId, others, dependencies);
  logger.warn(
    "--force-new-cluster removes all other members; start without it from the next time on, and " +
      "move the data directories of the others aside before you add them again",
  );
  const forced = await forceNewCluster(storage);
  await replaceFile(fileSystem, marker, "");
  return forced;
}
