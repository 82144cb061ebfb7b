/** Which releases may run side by side. Members and aggregators refuse a peer of an earlier one. */

/** The release before this one: the earliest that a peer may run. */
export const previousRelease = "0.6.0";

/** What operators are told when a peer is refused for its release. */
export const upgradeAdvice: string =
  `a rolling upgrade goes from the previous release, ${previousRelease}; ` +
  "from an earlier one, stop all of them first, and this release opens their data";
