/** The thinning rule as text. Rule files and the store spell it this way. */
import type { ThinningDefinition } from "../change/rule-definition.ts";
import { formatMillis, parseMillis } from "../text/duration.ts";
import { readMatch, readSelectors } from "./aggregation-rule.ts";
import { allSeries } from "./budget.ts";
import { ObjectReader, type Report } from "./object-reader.ts";
import { type PlainObject, type PlainOptions, withoutEmpty } from "./plain.ts";
import type { Tree } from "./tree.ts";

const defaultName = "thinning";

/** Makes the rule that thins out all series but those of the selectors `except`. */
export function thinningRule(
  intervalMillis: number,
  except: readonly string[] = [],
): ThinningDefinition {
  return { name: defaultName, filter: allSeries, tags: [], thinning: { intervalMillis, except } };
}

/** Reads an entry of `thinning`, and fills in what it leaves out. */
export function readThinning(tree: Tree, path: string, report: Report): ThinningDefinition {
  const entry = new ObjectReader(tree, path, "a thinning rule", report);
  const id = entry.optionalText("id");
  const name = entry.optionalText("name") ?? defaultName;
  const filter = entry.has("match") ? readMatch(entry) : allSeries;
  if (!entry.has("interval") && tree instanceof Map)
    report(path, '"interval" is missing: the time between the samples that are kept, such as 1m');
  const intervalMillis = entry.parsed("interval", parseMillis) ?? 0;
  const listed = entry.take("except") ?? [];
  const except = Array.isArray(listed) && listed.length === 0 ? [] : readSelectors(entry, "except");
  entry.finish();
  const rule = { ...thinningRule(intervalMillis, except), name, filter };
  return id === undefined || id === "" ? rule : { id, ...rule };
}

/** Turns a thinning rule into what a document holds, without the defaults. */
export function plainThinning(
  { id, name, filter, thinning: { intervalMillis, except } }: ThinningDefinition,
  { ids = false }: PlainOptions = {},
): PlainObject {
  return withoutEmpty({
    id: ids ? id : undefined,
    name: name === defaultName ? undefined : name,
    match: filter === allSeries ? undefined : filter,
    interval: formatMillis(intervalMillis),
    except: except.length === 0 ? undefined : except,
  });
}
