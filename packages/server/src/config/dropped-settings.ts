/**
 * Flags and variables beside `--config-file`. As in etcd they do not count, because units and
 * images bring their own along. One that is meant to protect must not be lost that way.
 */
import { parseBoolean, parseList } from "@quorate/program";
import { flagsByName, protectingFlags } from "./flags.ts";
import type { Problems } from "./problems.ts";
import type { Setting } from "./setting.ts";
import { isOpenToNetwork } from "./url-reach.ts";

/**
 * Refuses each protecting setting that the file does not repeat.
 *
 * @param beside - From the command line and the environment.
 * @param inForce - From the file, or defaults.
 */
export function checkDropped(
  beside: ReadonlyMap<string, Setting>,
  inForce: ReadonlyMap<string, Setting>,
  problems: Problems,
): void {
  for (const [name, { text, label }] of beside) {
    if (!wouldProtect(name, text, inForce.get(name)?.text ?? "")) continue;
    const value = name === "backup-command" ? "COMMAND" : text;
    problems.add(
      `${label} would be ignored, because only the file counts with --config-file: ` +
        `write "${name}: ${value}" into the file, or remove ${label}`,
    );
  }
}

function wouldProtect(name: string, text: string, textInForce: string): boolean {
  const flag = flagsByName.get(name);
  if (flag === undefined || text === "" || text === flag.defaultText) return false;
  if (name.startsWith("listen-")) {
    const isOpen = (urls: string): boolean => parseList(urls).some(isOpenToNetwork);
    return isOpen(textInForce) && !isOpen(text);
  }
  const meaningOf = (each: string): unknown =>
    flag.kind === "boolean" ? parseBoolean(each) : parseList(each).toSorted().join();
  const isOtherThan = (other: string): boolean => meaningOf(text) !== meaningOf(other);
  return protectingFlags.has(name) && isOtherThan(flag.defaultText) && isOtherThan(textInForce);
}
