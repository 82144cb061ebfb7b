/** The settings of an aggregator that runs alone, with `--rules-file`. */
import { join, relative, resolve } from "node:path";

/** The default `--id`. A host's name would change with each new container, and the data with it. */
export const aloneId = "alone";

/** The longest path of a Unix socket on macOS. Linux allows four bytes more. */
const socketPathBytesMax = 103;

/** The settings that may conflict with `--rules-file`. */
interface Given {
  readonly endpoints: readonly string[] | undefined;
  readonly user?: string | undefined;
  readonly role: string;
  readonly workers: number;
}

/** Names the settings that cannot be combined with `--rules-file`. */
export function aloneProblems({ endpoints, user, role, workers }: Given): readonly string[] {
  const shared = 'leave out --rules-file, and store the rules with "quoratectl rules apply"';
  const reasons = {
    "--endpoints": endpoints !== undefined && "To use another store",
    "--user": user !== undefined && "To use a store with users",
    "--role router": role === "router" && "For routers",
    "--workers": workers > 1 && "For several workers",
  };
  return Object.entries(reasons).flatMap(([flag, reason]) =>
    reason === false
      ? []
      : `${flag} cannot be combined with --rules-file, which runs one process with its own store. ${reason}, ${shared}`,
  );
}

/** The endpoint of the store's socket. Its path is absolute unless that would be too long. */
export function ownEndpoint(dataDirectory: string, problems: string[]): string {
  const absolute = resolve(join(dataDirectory, "store.sock"));
  const path = [absolute, relative(".", absolute)].find(
    (each) => Buffer.byteLength(each) <= socketPathBytesMax,
  );
  if (path === undefined) {
    problems.push(
      `--data-dir is too long for the store's socket "${absolute}": expected at most ` +
        `${socketPathBytesMax} bytes. Choose a shorter path, or start in that directory`,
    );
  }
  return `unix:${path ?? absolute}`;
}
