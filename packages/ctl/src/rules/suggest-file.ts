/** `quoratectl rules suggest -f`: the next version of a rule file, or of pasted drops. */
import { isUtf8 } from "node:buffer";
import { checkRuleFile, counted, type MaintainRequest, type suggest } from "@quorate/operations";
import {
  type Change,
  maintainDrops,
  type Maintained,
  type PastedDrops,
  readPastedDrops,
  type Spelling,
} from "@quorate/rule-tools";
import { formatProblem } from "@quorate/rules";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { type NamedText, nameOf, readInput } from "../program/text-file.ts";

/** The flags of `suggest` that maintain a file. */
export interface FileFlags {
  readonly file?: string | undefined;
  readonly "exit-code"?: boolean;
}

type Advice = Awaited<ReturnType<typeof suggest>>;

interface DropsInForce {
  readonly text: string;
  readonly pasted: PastedDrops;
}

interface DropAdvice extends Pick<MaintainRequest, "readers"> {
  readonly advice: Advice;
  /** The fewest series that further drops must save together. */
  readonly leastSaving: number;
}

const verbs = { add: "Add", tighten: "Tighten", loosen: "Loosen", remove: "Remove" } as const;

/** @throws {@link Failure} if the file has no valid rules. */
export async function readRulesInForce(
  context: Context,
  path: string,
): Promise<Pick<MaintainRequest, "text" | "files">> {
  const { name, text } = await readExactly(context, path, '"rules: []"');
  const spelling = readPastedDrops(text)?.spelling;
  if (spelling !== undefined)
    throw new Failure(
      "invalidInput",
      `${name} has drops, not rules: expected --relabel ${spelling}`,
    );
  const { files, problems } = checkRuleFile(name, Buffer.from(text));
  const errors = problems.filter(({ severity }) => severity === "error");
  if (errors.length > 0)
    throw new Failure("invalidInput", errors.map((each) => formatProblem(each, name)).join("\n"));
  return { text, files };
}

/** @throws {@link Failure} if the file has no drops in this spelling. */
export async function readDropsInForce(
  context: Context,
  path: string,
  spelling: Spelling,
): Promise<DropsInForce> {
  const { name, text } = await readExactly(context, path, "the output of suggest --relabel");
  const pasted = readPastedDrops(text);
  if (pasted?.spelling === spelling) return { text, pasted };
  throw new Failure(
    "invalidInput",
    pasted === undefined
      ? `${name} is no list of drops: expected what --relabel ${spelling} has printed, without the configuration around it`
      : `${name} is not written for ${spelling}: expected --relabel ${pasted.spelling}`,
  );
}

/** Reads a text that is to be printed again, with its own ends of lines and blanks. */
async function readExactly({ input }: Context, path: string, expected: string): Promise<NamedText> {
  const name = nameOf(path);
  const bytes = await readInput(path, input);
  if (!isUtf8(bytes) || bytes.includes(0))
    throw new Failure("invalidInput", `Cannot maintain ${name}: save it as UTF-8`);
  const text = Buffer.from(bytes).toString();
  if (text.trim() !== "") return { name, text };
  // `suggest -f FILE > FILE` empties the file before it is read.
  throw new Failure(
    "invalidInput",
    `${name} is empty: expected at least ${expected}. Write the next version to another file`,
  );
}

/** Prints the next version of pasted drops. @throws {@link Failure} for `--exit-code`. */
export async function printNextDrops(
  context: Context,
  flags: FileFlags,
  { text, pasted, readers, advice, leastSaving }: DropsInForce & DropAdvice,
): Promise<void> {
  const { drops = { metrics: [], keptFor: [] }, counts = new Map() } = advice;
  const next = maintainDrops(text, pasted, {
    ...drops,
    counts,
    readers: readers.readers,
    leastSaving,
  });
  const warnings = advice.warnings.filter(({ kind }) => kind !== "nameless");
  await printNextVersion(context, flags, { ...next, warnings });
}

/** Prints the next version, and notes each change. @throws {@link Failure} for `--exit-code`. */
export async function printNextVersion(
  { output }: Context,
  flags: FileFlags,
  { text, changes, findings, warnings: all }: Maintained & Pick<Advice, "warnings">,
): Promise<void> {
  const warnings = all.map(({ message }) => message);
  if (output.format === "json") await output.print({ text, changes, findings, warnings }, String);
  else output.writeData([text]);
  // Missing series were already reported while reading.
  for (const { kind, message } of all)
    if (kind !== "missing-series") output.note(`Warning: ${message}`);
  for (const line of [...changes.map(changeText), ...findings]) output.note(line);
  const summary = [
    changes.length === 0
      ? "Nothing changes."
      : `The next version has ${counted(changes.length, "change")}.`,
    ...(findings.length === 0
      ? []
      : [`What is hand-written has ${counted(findings.length, "fault")}.`]),
  ].join(" ");
  if (flags["exit-code"] === true && changes.length + findings.length > 0)
    throw new Failure("error", summary);
  output.note(summary);
}

function changeText({ action, name, reason, savedSeries, savedSamples }: Change): string {
  const [count, unit] =
    savedSamples === undefined ? [savedSeries, "series"] : [savedSamples, "samples a minute"];
  const saving =
    count === undefined
      ? "The series that were read do not show the cost."
      : `${count < 0 ? "Costs" : "Saves"} ${Math.abs(count)} ${unit}.`;
  return `${verbs[action]} "${name}": ${reason}. ${saving}`;
}
