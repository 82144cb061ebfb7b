/**
 * Lets a running service follow `endpoints` in its configuration file, so that a new member needs
 * no restarts.
 */
import { statSync, watchFile } from "node:fs";
import { type Logger, messageOf } from "@quorate/platform";
import type { ParsedCommand, Service } from "./run-service.ts";

type Command = ParsedCommand<{ readonly endpoints?: readonly string[] }>;

const pollMillis = 2_000;

/**
 * Parses the command line again whenever its file changes. This does not keep the process alive.
 */
export function followEndpoints(
  first: Command,
  parse: () => Command,
  { setEndpoints }: Service,
  logger: Logger,
): void {
  if (first.kind !== "run" || first.file === undefined || setEndpoints === undefined) return;
  const { file } = first;
  // A pipe can be read only once.
  if (statSync(file, { throwIfNoEntry: false })?.isFile() !== true) return;
  let current = first.options.endpoints;
  watchFile(file, { persistent: false, interval: pollMillis }, ({ size }) => {
    // The file is missing or being written, and would yield the default.
    if (size === 0) return;
    try {
      const command = parse();
      if (command.kind === "invalid") throw new Error(command.problems.join("; "));
      const endpoints = command.kind === "run" ? command.options.endpoints : undefined;
      if (endpoints === undefined || endpoints.join() === current?.join()) return;
      setEndpoints(endpoints);
      current = endpoints;
      logger.info("the endpoints have changed", { endpoints });
    } catch (error) {
      logger.warn("the changed configuration file is ignored", { file, error: messageOf(error) });
    }
  });
}
