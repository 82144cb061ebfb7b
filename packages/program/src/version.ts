/** The version of all packages. */
export const softwareVersion = "0.7.0";

// `git archive` fills this in (see .gitattributes). In a clone, the build does, in the compiled
// file.
const stamp = "$Format:%h$";

/** The commit that this was built from, with `-dirty` if packages were changed; or `unknown`. */
export const commit: string = stamp.startsWith("$") ? "unknown" : stamp;

/** The version and the commit. */
export const versionText: string = `${softwareVersion} (commit ${commit})`;

/** What `--version` prints after the name of a program. */
export const versionLine: string = `${versionText} on Node ${process.version}`;
