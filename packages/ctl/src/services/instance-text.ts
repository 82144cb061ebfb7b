import type { Check, Instance } from "@quorate/registry";

/** The checks of an instance and of its node that do not pass. */
export function failingChecks({ node, checks }: Instance): readonly Check[] {
  return [...node.checks, ...checks].filter(({ status }) => status !== "passing");
}

/** What a check says, in one line, so that its output cannot pass for further lines of ours. */
export function describeCheck(check: Check): string {
  const [name, said] = [check.name, outputOf(check)];
  return shortened(oneLine(said === "" ? name : `${name}: ${said}`));
}

/** Why a check has its status. */
export function outputOf({ notes, output, definition, status, by }: Check): string {
  // Maintenance has its reason in the notes.
  if (definition === undefined) return output || notes;
  if (output !== "" || by !== "" || status !== "critical") return output;
  return definition.probe.kind === "ttl" ? "no heartbeat within its TTL" : "it has no result";
}

/** A text of somebody else, without line breaks. */
export function oneLine(text: string): string {
  return text.replace(/\s+/g, " ").trim();
}

function shortened(text: string): string {
  return text.length > 200 ? `${Array.from(text).slice(0, 199).join("")}…` : text;
}
