/**
 * The line in a member's settings which says that its cluster exists. Members that have lost their
 * data and their backups then wait for a recovery, instead of founding an empty cluster.
 *
 * A first installation cannot have the line, so the member's unit adds it once the member is ready.
 * `init --users` adds it to the cluster's folder, for hosts that are installed later.
 */

/** The name of the setting. */
export const stateSetting = "initial-cluster-state";

const line = `${stateSetting}: existing`;

/** Whether the text of a member's settings has the line. */
export function isMarked(settings: string): boolean {
  return settings.split("\n").includes(line);
}

/** A member's settings with the line, if its drop-in would add it. */
export function marked(settings: string, dropIn: string): string {
  const isDue = markingStep.test(dropIn) && !isMarked(settings);
  return isDue ? `${settings}${line}\n` : settings;
}

/**
 * The step of a drop-in that adds the line. With `+` it runs as root, since a member must not write
 * its settings. With `-` the member also runs where /etc is read-only.
 */
export function markingStepOf(file: string): string {
  const script = `grep -q ^${stateSetting}: ${file} || { echo ${line} >> ${file} && sync ${file}; }`;
  return `ExecStartPost=-+/bin/sh -c '${script}'`;
}

/** Matches that step in a drop-in. */
export const markingStep: RegExp = /^ExecStartPost=.*\n/m;
