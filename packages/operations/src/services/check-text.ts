import type { Check, Instance } from "@quorate/registry";
import { oneLine } from "../text/untrusted.ts";

/** The checks of an instance and of its node that do not pass. */
export function failingChecks({ node, checks }: Instance): readonly Check[] {
  return [...node.checks, ...checks].filter(({ status }) => status !== "passing");
}

/**
 * A check's name and output on one line, so that the output cannot pose as further lines of a
 * report.
 */
export function describeCheck(check: Check): string {
  const name = check.name;
  const said = outputOf(check);
  return shortened(oneLine(said === "" ? name : `${name}: ${said}`));
}

/** The text that explains a check's status. */
export function outputOf({ notes, output, definition, status, by }: Check): string {
  // A maintenance check has no definition, and keeps its reason in the notes.
  if (definition === undefined) return output || notes;
  if (output !== "" || by !== "" || status !== "critical") return output;
  return definition.probe.kind === "ttl" ? "no heartbeat within its TTL" : "it has no result";
}

function shortened(text: string): string {
  return text.length > 200 ? `${Array.from(text).slice(0, 199).join("")}…` : text;
}
