/** The command `quorate-agent validate`. */
import { stat } from "node:fs/promises";
import { escapeControls, messageOf, redactUrls } from "@quorate/platform";
import type { Environment } from "@quorate/program";
import { commandLine } from "./options.ts";
import {
  emptyProblem,
  type FileRules,
  isEmpty,
  parseServiceFiles,
  readServiceFile,
  readServiceFiles,
} from "./service-files.ts";

/**
 * Checks the settings and the service files, without a store or a port.
 *
 * @param words - Files and directories, by default `--config-dir`; then the agent's flags.
 * @returns The exit code: 1 for an invalid file, 2 for invalid settings.
 */
export async function validate(
  words: readonly string[],
  environment: Environment,
): Promise<number> {
  const firstFlag = words.findIndex((word) => word.startsWith("-"));
  const given = firstFlag === -1 ? words : words.slice(0, firstFlag);
  const command = commandLine.parse(words.slice(given.length), environment);
  if (command.kind === "invalid") return fail(2, command.problems);
  if (command.kind !== "run") {
    process.stdout.write(commandLine.helpText());
    return 0;
  }
  const paths = given.length > 0 ? given : [command.options.configDir ?? []].flat();
  if (paths.length === 0 && words.length === 0)
    return fail(2, ["validate needs files, directories or --config-dir to read"]);
  try {
    process.stdout.write(escapeControls(await describe(paths, command.options)));
    return 0;
  } catch (error) {
    return fail(1, [messageOf(error)]);
  }
}

async function describe(paths: readonly string[], rules: FileRules): Promise<string> {
  const files = new Map<string, string>();
  for (const path of paths) {
    if (!(await stat(path)).isDirectory()) files.set(path, await readServiceFile(path));
    else for (const [each, text] of await readServiceFiles(path)) files.set(each, text);
  }
  for (const [path, text] of files) if (isEmpty(text)) throw new Error(emptyProblem(path));
  const { services, allChecks, ignored } = parseServiceFiles(files, rules);
  const notes = ignored.map((key) => `${key} is ignored\n`).join("");
  return `${notes}Valid. Files: ${files.size}, services: ${services.length}, checks: ${allChecks.size}.\n`;
}

function fail(code: number, problems: readonly string[]): number {
  for (const problem of problems)
    process.stderr.write(escapeControls(`${commandLine.name}: ${redactUrls(problem)}\n`));
  return code;
}
