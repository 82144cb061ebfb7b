import { parseStoragePolicy, parseYaml } from "@quorate/rules";
import { visit } from "yaml";
import { Conversion } from "./conversion.ts";
import { convertDownsampleRules } from "./downsample-rules.ts";
import { fieldsOf } from "./fields.ts";
import { convertRecordingRules } from "./recording-rules.ts";
import { convertStreamAggregation } from "./stream-aggregation.ts";

/** A file cannot be imported. The message names it. */
export class ImportError extends Error {
  override readonly name = "ImportError";
  readonly code = "invalid-import";
}

/** The YAML library searches all earlier aliases for each one. */
const maxAliases = 10_000;

/**
 * Converts the rules of another program, which is recognised by its file:
 *
 * - M3's coordinator has `downsample`, or a file with that section only;
 * - Prometheus has `groups`, also within an object of Kubernetes;
 * - vmagent has a list.
 *
 * @param retention - How long results are kept, where the file does not say it: `40d`.
 * @throws {@link ImportError} if it is none of them.
 */
export function convertRules(
  { name, text }: { readonly name: string; readonly text: string },
  retention: string,
): Conversion {
  const content = readContent(name, text);
  const { downsample, rules, groups, spec } = fieldsOf(content);
  const policyOf = (interval: string) => parseStoragePolicy(`${interval}:${retention}`);
  const conversion = new Conversion();
  if (Array.isArray(content)) convertStreamAggregation(content, policyOf, conversion);
  else if (downsample !== undefined) convertDownsampleRules(fieldsOf(downsample), conversion);
  else if (rules !== undefined) convertDownsampleRules({ rules }, conversion);
  else if (groups !== undefined) convertRecordingRules(groups, policyOf, conversion);
  else if (spec !== undefined) {
    convertRecordingRules(fieldsOf(spec)["groups"], policyOf, conversion);
  } else {
    throw new ImportError(
      `Cannot import "${name}": expected the section "downsample" of M3's coordinator, the list of ` +
        'vmagent\'s stream aggregation, or "groups" of recording rules of Prometheus',
    );
  }
  return conversion;
}

function readContent(name: string, text: string): unknown {
  const { documents, problems, placeAt } = parseYaml(text);
  const refuse = (line: number, message: string): never => {
    throw new ImportError(`${name}:${line}: ${message}`);
  };
  const [[document, second], [problem]] = [documents, problems];
  if (problem !== undefined) refuse(problem.line, problem.message);
  if (second !== undefined)
    refuse(placeAt(second.range[0]).line, 'expected one document, found another after "---"');
  if (document === undefined) return undefined;
  let aliases = 0;
  visit(document, {
    Alias(_, { range }) {
      aliases += 1;
      if (aliases > maxAliases)
        refuse(placeAt(range?.[0] ?? 0).line, `it has more than ${maxAliases} aliases`);
    },
  });
  try {
    return document.toJS();
  } catch (error) {
    // An alias without an anchor, or aliases that stand for too much.
    return refuse(1, error instanceof Error ? error.message : String(error));
  }
}
