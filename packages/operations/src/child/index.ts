/**
 * The built program that computes one dry run. It has an entry point of its own, which bundles
 * leave out, because the path is relative to this file.
 */
export const dryRunProgram: URL = new URL("../../dist/dry-run-main.js", import.meta.url);
