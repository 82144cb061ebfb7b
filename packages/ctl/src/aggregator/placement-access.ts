import { PlacementStore } from "@quorate/placement";
import type { NewInstance } from "@quorate/placement";
import { CommandLineError } from "@quorate/program";
import type { Context } from "../program/context.ts";

/** Flags of all commands of `quoratectl aggregator placement`. */
export interface PlacementFlags {
  readonly prefix: string | undefined;
  readonly window?: number | undefined;
}

/** Opens the placement store under `--prefix`. */
export async function openPlacement(
  context: Context,
  { prefix, window }: PlacementFlags,
): Promise<PlacementStore> {
  return new PlacementStore(await context.client(), {
    ...(prefix !== undefined && { prefix }),
    ...(window !== undefined && { windowMillis: window }),
  });
}

/**
 * Parses operands such as `a=http://10.0.0.7:7206,group=rack-1,weight=2`.
 *
 * @throws {@link CommandLineError} with one problem for each invalid operand.
 */
export function readInstances(words: readonly string[]): readonly NewInstance[] {
  const problems: string[] = [];
  const instances = words.map((word) => {
    const [, id = "", url = "", rest = ""] = /^([^=,]+)=([^,]+)(.*)$/s.exec(word) ?? [];
    const [, ...options] = rest.split(",").map((option) => /^(group|weight)=(.+)$/.exec(option));
    const isWeighted = options.every(
      (option) => option?.[1] !== "weight" || /^[1-9]\d{0,5}$/.test(option[2] ?? ""),
    );
    if (!URL.canParse(url) || options.includes(null) || !isWeighted) {
      problems.push(
        `"${word}" is not an instance: expected ID=URL, such as a=http://10.0.0.7:7206, and after ` +
          "that ,group=NAME or ,weight=NUMBER",
      );
      return { id, url, isolationGroup: "" };
    }
    const valueOf = (name: string): string | undefined =>
      options.find((option) => option?.[1] === name)?.[2];
    const weight = valueOf("weight");
    return {
      id,
      url,
      isolationGroup: valueOf("group") ?? new URL(url).hostname,
      ...(weight !== undefined && { weight: Number(weight) }),
    };
  });
  if (problems.length > 0) throw new CommandLineError(problems);
  return instances;
}
