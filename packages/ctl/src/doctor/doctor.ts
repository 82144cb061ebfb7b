import { Readable } from "node:stream";
import {
  collectBundle,
  counted,
  diagnose,
  type Diagnosis,
  type Finding,
  settleDeletions,
} from "@quorate/operations";
import { CommandLineError } from "@quorate/program";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import type { Output } from "../program/output.ts";
import { replaceFile } from "../program/replace-file.ts";
import { tlsOf } from "../program/tls.ts";

/** Flags of `quoratectl doctor`. */
export interface DoctorFlags {
  readonly since: number;
  readonly meant: readonly string[];
  readonly "data-dir": string | undefined;
  readonly "metrics-url": readonly string[];
  readonly "aggregator-url": readonly string[];
  readonly "aggregator-prefix": string;
  readonly bundle: boolean;
  readonly "agent-prefix": string;
}

/** Prints the doctor's findings, and fails if any is a warning or critical. */
export async function doctor(
  context: Context,
  flags: DoctorFlags,
  [file]: readonly string[],
): Promise<void> {
  if (file !== undefined && !flags.bundle)
    throw new CommandLineError([`"${file}" has no effect alone: expected --bundle too`]);
  const { globals, output, signal, now } = context;
  const client = await context.client();
  if (flags.meant.length > 0) await settleDeletions(client, flags.meant.map(Number));
  const options = {
    tls: await tlsOf(globals),
    timeoutMillis: globals["command-timeout"],
    signal,
    now,
    sinceMillis: flags.since,
    dataDirectory: flags["data-dir"],
    metricsUrls: flags["metrics-url"],
    aggregatorUrls: flags["aggregator-url"],
    aggregatorPrefix: flags["aggregator-prefix"],
    agentPrefix: flags["agent-prefix"],
  };
  const { diagnosis, bundle } = flags.bundle
    ? await collectBundle(client, options)
    : { diagnosis: await diagnose(client, options), bundle: undefined };
  await output.print(diagnosis, () => describe(output, diagnosis));
  if (bundle !== undefined) {
    const path = file ?? "quorate-bundle.json";
    await replaceFile(path, Readable.from([bundle]));
    output.note(
      `Wrote ${path}. It has names and addresses of hosts, services and rules, but no secrets or values.`,
    );
  }
  const problems = diagnosis.findings.filter(({ severity }) => severity !== "notice");
  if (problems.length === 0) return;
  const isCutOff = problems.some(({ code }) => code === "store-unreachable");
  throw new Failure(
    isCutOff ? "badConnection" : "error",
    `Found ${counted(problems.length, "problem")}.`,
  );
}

function describe(output: Output, diagnosis: Diagnosis): string {
  const { findings, tolerance, checked, unchecked } = diagnosis;
  const isWell = findings.every(({ severity }) => severity === "notice");
  // Unscheduled backups are listed as unchecked, but cannot hide a fault.
  const isWhole = unchecked.every(({ what }) => what === "backups");
  const lines = [
    ...findings.flatMap((finding) => [...describeFinding(output, finding), ""]),
    tolerance.summary,
    ...(checked.length > 0 ? [`Checked: ${checked.join(", ")}.`] : []),
    ...unchecked.map(({ what, why }) => `Not checked: ${what}: ${why}.`),
    ...(isWell
      ? [output.paint("green", `Found no problems${isWhole ? "" : " in what was checked"}.`)]
      : []),
  ];
  return `${lines.join("\n")}\n`;
}

function describeFinding(output: Output, finding: Finding): readonly string[] {
  const { severity, summary, details, steps } = finding;
  const label = severity.toUpperCase();
  const colour = severity === "critical" ? "red" : "yellow";
  return [
    `${severity === "notice" ? label : output.paint(colour, label)}: ${summary}`,
    ...details.map((detail) => `  - ${detail}`),
    ...steps.flatMap(({ text, commands }) => [
      `  ${text}`,
      ...commands.map((command) => `    $ ${command}`),
    ]),
  ];
}
