/** Renders the results of operations on rules: changes, explanations and dry runs. */
import type { VNode } from "preact";
import type {
  AppliedFile,
  ChangedRule,
  DryRunResult,
  NamespaceSummary,
  SeriesExplanation,
} from "../api.ts";
import { counted, numberText, passedText } from "./format.ts";
import { useLive } from "./live.ts";
import { Ago, Badge, Figure, Notice, Table } from "./parts.tsx";

const operations = {
  add: ["good", "new"],
  change: ["warn", "changed"],
  delete: ["bad", "deleted"],
} as const;
const shownRows = 200;

/** A table of the rules that differ between two states. */
export function Changes({
  changes,
  label,
}: {
  changes: readonly ChangedRule[];
  label: string;
}): VNode {
  if (changes.length === 0) return <Notice tone="info">No rule differs.</Notice>;
  const text = (value: unknown): string => (value === undefined ? "none" : JSON.stringify(value));
  return (
    <>
      <Table stacks label={label} columns={["Change", "Rule", "Details"]}>
        {changes.slice(0, shownRows).map(({ op, kind, name, filter, description, fields }) => (
          <tr>
            <td>
              <Badge tone={operations[op][0]}>{operations[op][1]}</Badge>
            </td>
            <td class="wide">
              {name}
              <div class="quiet">{kind} rule</div>
            </td>
            <td class="wide">
              {op === "change" ? (
                fields.map(({ path, before, after }) => (
                  <div>
                    {path}: <code>{text(before)}</code> → <code>{text(after)}</code>
                  </div>
                ))
              ) : (
                <>
                  <code>{filter}</code>
                  <div>{description}</div>
                </>
              )}
            </td>
          </tr>
        ))}
      </Table>
      <More count={changes.length - shownRows} noun="more rule" />
    </>
  );
}

/** What applying the editor's rules would change, with its side effects. */
export function Preview({
  preview: { isNew, namespace, changes, sideEffects, cutOverEffects },
}: {
  preview: AppliedFile;
}): VNode {
  return (
    <>
      {isNew && <Notice tone="info">This creates the namespace "{namespace}".</Notice>}
      <Changes changes={changes} label="Changes" />
      {sideEffects.map(({ kind, message }) => (
        <Notice tone={kind === "ignored-by-m3" ? "info" : "warn"}>{message}</Notice>
      ))}
      <CutOverEffects effects={cutOverEffects} />
    </>
  );
}

/** Whether a change is refused because it breaks a stored reader. */
export function breaksReaders({ sideEffects }: AppliedFile): boolean {
  return sideEffects.some(({ kind }) => kind === "breaks-readers");
}

/** Says that a change is refused, and how to get it through. */
export function Refusal({ preview }: { preview: AppliedFile }): VNode {
  const [name = "NAME"] = preview.sideEffects.flatMap(({ reader }) => reader ?? []);
  return (
    <Notice tone="bad">
      This change is refused. Change the rule or the reader. If a reader does not matter, set it
      aside: <code>quoratectl rules readers set-aside "{name}" --reason TEXT</code>
    </Notice>
  );
}

/** The outcome of a change of rules. */
export interface Stored extends Pick<
  AppliedFile,
  "namespace" | "version" | "cutoverMillis" | "isWritten" | "changes"
> {
  /** What queries will see at the cut-over, if no review has said so. */
  readonly effects?: AppliedFile["cutOverEffects"];
}

/** Says that rules were stored, and when they take effect, until a later version replaces them. */
export function Applied({ applied }: { applied: Stored }): VNode | null {
  const { namespace, version, cutoverMillis, isWritten, changes, effects = [] } = applied;
  const { data: present } = useLive<readonly NamespaceSummary[]>("rules");
  if (present?.some((each) => each.namespace === namespace && each.version > version)) return null;
  if (isWritten && changes.length === 0)
    return <Notice tone="good">The text is stored. No rule differs.</Notice>;
  if (!isWritten || cutoverMillis === undefined)
    return <Notice tone="info">No rule differs, so nothing was stored.</Notice>;
  const [only, other] = changes;
  const what = only && !other ? `the rule "${only.name}"` : counted(changes.length, "rule");
  return (
    <>
      <Notice tone="good">
        The change of {what} is stored, and "{namespace}" is at version {version}. Cut-over:{" "}
        <Ago millis={cutoverMillis} />.
      </Notice>
      <CutOverEffects effects={effects} />
    </>
  );
}

/** What queries will see when a change takes effect. */
export function CutOverEffects({ effects }: { effects: readonly { message: string }[] }): VNode {
  return (
    <>
      {effects.map(({ message }) => (
        <Notice tone="warn">{message}</Notice>
      ))}
    </>
  );
}

/** The outputs of one series, and the rules that match it or almost do. */
export function Explanation({ explanation }: { explanation: SeriesExplanation }): VNode {
  const { id, namespace, aggregator, m3, rules } = explanation;
  const isKept = aggregator?.isPassedThrough ?? !m3.match.dropped;
  const kept = aggregator
    ? passedText(aggregator.thinnedMillis)
    : `stored: ${m3.pipelines.join("; ")}`;
  const outputs =
    aggregator?.outputs ?? m3.rollups.map((each) => ({ id: each.id, meaning: each.pipeline }));
  return (
    <Table
      stacks
      label={`Explanation of ${id}`}
      columns={["Outcome", `Series in namespace "${namespace}"`]}
    >
      <tr>
        <td>
          <Badge tone={isKept ? "plain" : "warn"}>input</Badge>
        </td>
        <td class="wide">
          <code>{id}</code>
          <div class="quiet">{isKept ? kept : "dropped"}</div>
        </td>
      </tr>
      {outputs.map((output) => (
        <tr>
          <td>
            <Badge tone="info">output</Badge>
          </td>
          <td class="wide">
            <code>{output.id}</code>
            <div class="quiet">{output.meaning}</div>
          </td>
        </tr>
      ))}
      {rules.map(({ kind, name, filter, outcome, reasons }) => (
        <tr>
          <td>
            <Badge tone={outcome === "matches" ? "good" : "warn"}>{outcome}</Badge>
          </td>
          <td class="wide">
            {`${kind} rule "${name}"`} <code>{filter}</code>
            <div class="quiet">{reasons.join("; ")}</div>
          </td>
        </tr>
      ))}
      {rules.length === 0 && (
        <tr>
          <td colSpan={2} class="quiet">
            No rule matches, nor almost.
          </td>
        </tr>
      )}
    </Table>
  );
}

/** The result of a dry run: totals first, then what needs attention, then the details. */
export function DryRun({ result }: { result: DryRunResult }): VNode {
  const { series, expressions, rules } = result;
  const broken = expressions?.broken ?? [];
  return (
    <>
      <div class="figures">
        <Figure name="series are stored now">{numberText(series.before)}</Figure>
        <Figure name="would be stored" tone={series.after > series.before ? "warn" : "good"}>
          {numberText(series.after)}
        </Figure>
        {expressions && (
          <Figure
            name={`of ${counted(expressions.affected, "expression")} on these series would break`}
            tone={broken.length > 0 ? "bad" : "good"}
          >
            {numberText(broken.length)}
          </Figure>
        )}
      </div>
      {remarksOf(result).map(([tone, message]) => (
        <Notice tone={tone}>{message}</Notice>
      ))}
      <CutOverEffects effects={result.cutOverEffects} />
      {expressions && <Expressions report={expressions} />}
      <Delays delays={expressions?.delays ?? []} />
      <SeriesChanges result={result} />
      {rules.length > 0 && (
        <Table
          stacks
          label="Series of each rule"
          columns={["Rule", ">Input series", ">Output series"]}
        >
          {rules.slice(0, shownRows).map(({ namespace, kind, name, matches, matched, makes }) => (
            <tr>
              <td class="wide">
                {name} {matches === 0 && <Badge tone="warn">matches nothing</Badge>}
                {!result.namespaces.includes(namespace) && (
                  <div class="quiet">
                    in "{namespace}"; matches {numberText(matched)} series now
                  </div>
                )}
              </td>
              <td class="number">{numberText(matches)}</td>
              <td class="number">{numberText(kind === "mapping" ? undefined : makes)}</td>
            </tr>
          ))}
        </Table>
      )}
      <More count={rules.length - shownRows} noun="more rule" />
    </>
  );
}

function remarksOf(result: DryRunResult): readonly (readonly ["bad" | "warn" | "info", string])[] {
  const { series, aggregator, colliding, bucketed, warnings, unchecked } = result;
  const when = (isShown: boolean, tone: "bad" | "warn" | "info", message: string) =>
    isShown ? [[tone, message] as const] : [];
  const policies = aggregator.storagePolicies.join(", ");
  return [
    ...when(
      colliding.count > 0,
      "bad",
      `${numberText(colliding.count)} series would collide with an input or another rule's output. Drop the inputs, or give the outputs another name.`,
    ),
    ...warnings.map(({ message }) => ["warn", message] as const),
    ...when(
      series.overflowing > 0,
      "warn",
      `Limits put ${counted(series.overflowing, "output")} into overflow series.`,
    ),
    ...when(
      bucketed.length > 0,
      "info",
      `More will arrive: each series of ${bucketed.join(", ")} becomes one for each bucket that has samples.`,
    ),
    ...when(
      aggregator.isAssumed,
      "info",
      "The aggregator's settings are not known, so --originals send is assumed.",
    ),
    ...when(
      aggregator.originals === "drop",
      "info",
      "With --originals drop only output series arrive, and none of the inputs.",
    ),
    ...when(
      policies !== "",
      "info",
      `This is for a receiver that names no storage policies; others get only ${policies}.`,
    ),
    ...unchecked.slice(0, 20).map(({ message }) => ["info", `Not checked: ${message}`] as const),
  ];
}

/** A table of what the delay of results means for each expression that reads some. */
function Delays({
  delays,
}: {
  delays: NonNullable<NonNullable<DryRunResult["expressions"]>["delays"]>;
}): VNode | null {
  if (delays.length === 0) return null;
  const seconds = (value: number | undefined): string => (value === undefined ? "" : `${value} s`);
  const columns = [
    "Expression",
    "Asked now",
    ">Later by",
    ">Off by",
    ">Offset needed",
    ">Range needed",
  ];
  return (
    <>
      <Table stacks label="Delay of results" columns={columns}>
        {delays.slice(0, shownRows).map((delay) => (
          <tr>
            <td class="wide">
              {delay.place}
              <div class="quiet">{`${delay.file}:${delay.line}`}</div>
            </td>
            <td>
              <Badge tone={delay.verdict === "holds" ? "good" : "warn"}>
                {delay.verdict.replace("-", " ")}
              </Badge>
            </td>
            <td class="number">{seconds(delay.delaySeconds)}</td>
            <td class="number">{delay.errorPercent > 0 && `${delay.errorPercent} %`}</td>
            <td class="number">{seconds(delay.queryOffsetSeconds)}</td>
            <td class="number">{seconds(delay.rangeSeconds)}</td>
          </tr>
        ))}
      </Table>
      <More count={delays.length - shownRows} noun="more expression" />
    </>
  );
}

function Expressions({
  report,
}: {
  report: NonNullable<DryRunResult["expressions"]>;
}): VNode | null {
  const starting = report.starting.map((each) => ({
    ...each,
    reasons: ["would begin to select series"],
  }));
  const rows = [...report.broken, ...starting, ...(report.waived ?? [])];
  if (rows.length === 0) return null;
  return (
    <>
      <Table stacks label="Affected expressions" columns={["Expression", "Effect"]}>
        {rows.slice(0, shownRows).map(({ file, line, place, reasons }) => (
          <tr>
            <td class="wide">
              {place}
              <div class="quiet">{`${file}:${line}`}</div>
            </td>
            <td class="wide">
              {reasons.map((reason) => (
                <div>{reason}</div>
              ))}
            </td>
          </tr>
        ))}
      </Table>
      <More count={rows.length - shownRows} noun="more expression" />
    </>
  );
}

function SeriesChanges({ result }: { result: DryRunResult }): VNode | null {
  const lists = (
    [
      ["bad", "collide", result.colliding],
      ["warn", "vanish", result.vanishing],
      ["good", "appear", result.appearing],
    ] as const
  ).filter(([, , { count }]) => count > 0);
  if (lists.length === 0) return null;
  return (
    <Table stacks label="Changed series" columns={["Effect", "Series"]}>
      {lists.map(([tone, verb, { count, ids }]) => (
        <tr>
          <td>
            <Badge tone={tone}>
              {numberText(count)} {verb}
            </Badge>
          </td>
          <td class="wide">
            {ids.map((id) => (
              <div>
                <code>{id}</code>
              </div>
            ))}
            {count > ids.length && (
              <div class="quiet">and {numberText(count - ids.length)} more</div>
            )}
          </td>
        </tr>
      ))}
    </Table>
  );
}

function More({ count, noun }: { count: number; noun: string }): VNode | null {
  return count > 0 ? <span class="quiet">and {counted(count, noun)}</span> : null;
}
