/** `quoratectl rules suggest --relabel`: the drops alone, for the remote write of a sender. */
import {
  counted,
  findReaders,
  firstOf,
  oneLine,
  shellWord,
  suggest,
  type SuggestRequest,
} from "@quorate/operations";
import { CommandLineError } from "@quorate/program";
import {
  type Drops,
  formatDrops,
  maySelect,
  pasteHints,
  seriesOf,
  type Spelling,
} from "@quorate/rule-tools";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { type ReaderFlags, readersOf } from "./readers.ts";
import { type SettingFlags, settingsOf } from "./setting-flags.ts";
import { type SourceFlags, sourcesOf } from "./source-flags.ts";
import { type FileFlags, printNextDrops, readDropsInForce } from "./suggest-file.ts";

/** The flags of `suggest` that matter here, besides those in its options. */
interface DropFlags extends FileFlags, SourceFlags, ReaderFlags, Omit<SettingFlags, "aggregator"> {
  readonly unread: string | undefined;
  readonly "min-saving": number | undefined;
}

const shownLines = 20;
const shownByName = 5;

const hints = [
  "The receiver loses these metrics, also for readers that were not given or that come later.",
  "The figures hold for a remote write that has sent all series so far.",
];

/** Prints the relabeling that drops the metrics which no given reader can need. Uses no store. */
export async function suggestDrops(
  context: Context,
  flags: DropFlags,
  spelling: Spelling,
  options: SuggestRequest["options"],
): Promise<void> {
  const { output } = context;
  checkFlags(flags);
  const inForce =
    flags.file === undefined ? undefined : await readDropsInForce(context, flags.file, spelling);
  const sources = await sourcesOf(context, flags);
  const { found, ages } = await readersOf(context, { ...flags, "ignore-stored": true });
  const readers = await findReaders(found, sources.prometheus);
  const { unseen = [] } = readers;
  for (const line of unseen) output.note(`Warning: ${line}`);
  const problems = [
    ...(found?.problems ?? []),
    ...readers.readers.unreadable
      .filter(({ text }) => maySelect(text, () => false))
      .map(({ place, problem }) => `${place}: ${problem}; it may read any metric`),
  ];
  if (readers.readers.count === 0 || found?.expressions.length === 0)
    problems.push("The given readers have no valid PromQL");
  if (problems.length > 0) {
    const refusal =
      "Cannot tell which metrics are unread: mend these readers, or give their files to --set-aside";
    throw new Failure("invalidInput", [...firstOf(problems, shownLines), refusal].join("\n"));
  }

  const advice = await suggest({
    readers,
    sources,
    stored: new Map(),
    settings: await settingsOf(context, { ...flags, originals: flags.originals ?? "send" }, false),
    options: {
      ...options,
      dropsUnread: true,
      leastSaving: inForce ? 0 : (flags["min-saving"] ?? 0),
    },
    listsDrops: true,
  });
  if (inForce !== undefined) {
    const { leastSaving } = options;
    return await printNextDrops(context, flags, { ...inForce, readers, advice, leastSaving });
  }
  const { series, expressions, drops = { metrics: [], keptFor: [], keptOtherwise: [] } } = advice;
  const { metrics } = drops;
  const saved = seriesOf(metrics);
  const savedByAggregation = advice.suggestions
    .filter(({ seriesAfter }) => seriesAfter > 0)
    .reduce((sum, each) => sum + each.series - each.seriesAfter, 0);
  const origins = readers.origins ?? [];
  // Selectors without a name do count here.
  const warnings = advice.warnings
    .filter(({ kind }) => kind !== "nameless")
    .map(({ message }) => message);
  const summary = [
    `Dropping ${counted(metrics.length, "metric")} saves ${saved} of ${series} series (${((100 * saved) / series).toFixed(1)} %).`,
    `Aggregation would save ${savedByAggregation} series besides: see suggest without --relabel.`,
    ...keptText(drops),
  ];
  const head = [
    ...unseen.map((each) => `WARNING: ${each}`),
    ...summary,
    `Checked against ${counted(expressions, "distinct expression")} of these readers:`,
    ...firstOf(origins, 5 * shownLines).map((origin) => `  ${origin}`),
    ...ages,
    ...warnings.map((each) => `WARNING: ${each}`),
    "",
    pasteHints[spelling],
    ...hints,
  ];
  await output.print(
    { unseen, series, saved, savedByAggregation, expressions, origins, ...drops, warnings },
    () => formatDrops(metrics, spelling, head),
  );
  for (const { kind, message } of advice.warnings)
    if (kind !== "missing-series" && kind !== "nameless") output.note(`Warning: ${message}`);
  for (const line of [...ages, ...summary]) output.note(line);
}

/**
 * Says what keeps the other metrics. A reader that keeps a metric without naming it is always
 * listed, because no search for the name would find it.
 */
function keptText({ keptFor, keptOtherwise }: Drops): readonly string[] {
  const shown = keptFor.filter(({ isByName }, rank) => !isByName || rank < shownByName);
  const more = keptFor.length - shown.length;
  return [
    ...shown.flatMap(({ name, place, series, seriesAlone, metrics }) => {
      const others = metrics.length > 1 ? ` and ${metrics.length - 1} more` : "";
      const rest = seriesAlone < series ? "; other readers keep the rest too" : "";
      return [
        `${series} series stay because of ${oneLine(place)}: ${metrics[0]}${others}.`,
        `  --set-aside ${shellWord(name, "NAME")} frees ${seriesAlone}${rest}.`,
      ];
    }),
    ...(more > 0
      ? [`--output json lists ${counted(more, "further reader")} of single metrics.`]
      : []),
    ...keptOtherwise.map(
      ({ name, series }) => `${series} series stay that no reader needs: ${name}.`,
    ),
  ];
}

function checkFlags(flags: DropFlags): void {
  const problems = [
    flags.expressions.length === 0 &&
      flags.grafana === undefined &&
      "--relabel has no readers: expected --expressions or --grafana, so that it keeps what they need",
    (flags.unread ?? "drop") !== "drop" &&
      "--relabel drops what nothing reads: expected --unread drop, or no --unread",
    flags.match.length > 0 &&
      "--relabel drops whole metrics, and so must see all their series: expected no --match",
    flags["ignore-unreadable"] === true &&
      "--relabel must know every reader: expected no --ignore-unreadable",
  ].filter((problem) => problem !== false);
  if (problems.length > 0) throw new CommandLineError(problems);
}
