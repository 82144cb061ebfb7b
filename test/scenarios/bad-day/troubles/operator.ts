/**
 * What the operator does in a disaster: ask the doctor, type what it and the manual say, and see
 * all come back.
 */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import type { Diagnosis, Finding } from "@quorate/operations";
import type { Day } from "../day.ts";
import { addressOf, operator } from "../hosts.ts";
import { type AnyEntry, now } from "../journal.ts";
import { currentRelease } from "../prepare.ts";
import { ttlsSeconds } from "../witnesses/registry.ts";

const manual = ["runbook", "hosts"].map((page) => {
  return readFileSync(new URL(`../../../../deploy/manual/${page}.md`, import.meta.url), "utf8");
});

/**
 * Runs a command beside the list of hosts, with root's profile.
 * @returns Its output, however it ends.
 */
export function attempt(
  day: Day,
  command: string,
): Promise<{ isOk: boolean; stdout: string; text: string }> {
  const [program = "", ...words] = command.split(" ");
  const env = {
    PATH: `${currentRelease}:${process.env["PATH"]}`,
    ...(words[0] === "init" ? {} : { QUORATECTL_PROFILE: "cluster/admin/profile.yaml" }),
  };
  const options = { cwd: day.credentials.file(""), env, timeout: 180_000 };
  return new Promise((resolve) => {
    execFile(program, words, options, (error, stdout, stderr) => {
      day.journal.note(operator, "types", { command, stdout, stderr });
      resolve({ isOk: error === null, stdout, text: stdout + stderr });
    });
  });
}

/** Runs a command of the manual. @throws Error if the manual lacks it, or it fails */
export async function type(day: Day, command: string, more = ""): Promise<string> {
  if (!manual.some((page) => page.includes(command)))
    throw new Error(`The manual lacks "${command}"`);
  day.journal.announce(operator, `$ ${command}${more}`);
  const { isOk, text } = await attempt(day, command + more);
  if (!isOk) throw new Error(`"${command}${more}" failed: ${text}`);
  return text;
}

/** Waits until the doctor reports a problem with this code, and gives this command for it. */
export async function awaitDiagnosis(day: Day, code: string, command: string): Promise<void> {
  await day.until(`the doctor to find ${code}, and to advise "${command}"`, async () => {
    const problems = await findProblems(day);
    const steps = problems.find((each) => each.code === code)?.steps ?? [];
    if (!steps.some(({ commands }) => commands.includes(command))) throw new Error(list(problems));
  });
  day.journal.announce(operator, `the doctor finds ${code}`);
}

/**
 * Waits until every program and witness works again, without any help, and the doctor is content.
 * So the next disaster does not cut short the time in which the checkers expect that.
 */
export async function awaitComeback(day: Day): Promise<void> {
  const since = now();
  const { all, clients } = day.hosts;
  await Promise.all(all.map((host) => day.probe(host, "/readyz")));
  const signs: Record<string, (entry: AnyEntry) => boolean> = {
    "ledger audit": () => true,
    "lock owns": () => true,
    "election owns": () => true,
    "consul-lock runs": () => true,
    "aggregation result": () => true,
    "registry sees": ({ ids }) => String(ids).split(",").length === ttlsSeconds.length,
  };
  await day.until("the witnesses to be served again", async () => {
    const missing = Object.entries(signs).filter(([sign, isRight]) => {
      const [source = "", kind = ""] = sign.split(" ");
      const entries = day.journal.of<AnyEntry>(source, kind);
      return !entries.some((each) => each.at > since && !each.error && isRight(each));
    });
    if (missing.length > 0) throw new Error(`no ${missing.map(([sign]) => sign).join(", no ")}`);
  });
  // Agents offer what a restore has removed for a while, so only the store shows that it is back.
  await day.until("the store to have each host's service", async () => {
    const { text } = await attempt(day, "quoratectl services show web");
    if (!clients.every((host) => RegExp(`^web +${host} `, "m").test(text))) throw new Error(text);
  });
  await day.until("the doctor to find no problem", async () => {
    const problems = (await findProblems(day)).filter((each) => !isExpected(each));
    if (problems.length > 0) throw new Error(list(problems));
  });
  day.journal.announce(operator, "all is back, and the doctor finds no problem");
}

/**
 * Whether a finding is the machine's or the witnesses' own doing: `batch` dies, and a caller has no
 * certificate.
 */
function isExpected({ code, summary, details }: Finding): boolean {
  if (code === "service-down") return ![summary, ...details].join().includes("web");
  if (code === "client-certificate-refused")
    return details.every((each) => each.includes(addressOf(operator)));
  return code === "disk-slow";
}

async function findProblems(day: Day): Promise<readonly Finding[]> {
  const { stdout } = await attempt(day, "quoratectl doctor --output json");
  return (JSON.parse(stdout) as Diagnosis).findings.filter(({ severity }) => severity !== "notice");
}

function list(findings: readonly Finding[]): string {
  const lines = findings.map(({ code, summary, details }) => [`${code}:`, summary, ...details]);
  return `it finds ${lines.flat().join(" ") || "nothing"}`;
}
