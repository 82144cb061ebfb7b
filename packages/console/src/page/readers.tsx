/**
 * The dashboards and alerts that read the metrics, their conflicts with rules, and the settings of
 * advice.
 */
import type { VNode } from "preact";
import { useMemo, useState } from "preact/hooks";
import type { Costs, ReadersView } from "../api.ts";
import { counted, numberText, savingText } from "./format.ts";
import { type Live, useAction } from "./live.ts";
import { Ago, Card, DialogButton, Failure, Loaded, Notice, Table } from "./parts.tsx";
import { post } from "./requests.ts";
import type { Stored } from "./rule-results.tsx";

/** What advice is checked against. It is the body of the requests for advice. */
export interface Readers {
  /** The files of a user who may not store them. */
  readonly dashboards: readonly { readonly name: string; readonly text: string }[];
  readonly unread: "keep" | "aggregate" | "drop";
  readonly scrapeIntervalSeconds: number;
  readonly queryOffsetSeconds: number;
}

const shownReaders = 3;
const unreadChoices = { keep: "Keep", aggregate: "Aggregate", drop: "Drop" } as const;

/** What the user has chosen. The settings outlive a reload; files may be too large for that. */
let chosen: Partial<Readers> = JSON.parse(sessionStorage.getItem("advice") ?? "{}");

/** The user's choices, and in place of the others the settings that are stored with the readers. */
export function useReaders(
  stored?: ReadersView["timing"],
): readonly [Readers, (readers: Readers) => void] {
  const [own, setOwn] = useState(chosen);
  const readers = useMemo(
    (): Readers => ({
      dashboards: [],
      unread: "keep",
      scrapeIntervalSeconds: Math.ceil((stored?.scrapeIntervalMillis ?? 15_000) / 1_000),
      queryOffsetSeconds: Math.ceil((stored?.queryOffsetMillis ?? 0) / 1_000),
      ...own,
    }),
    [own, stored?.scrapeIntervalMillis, stored?.queryOffsetMillis],
  );
  const choose = (next: Readers): void => {
    const before = new Map(Object.entries(readers));
    const changes = Object.entries(next).filter(([key, value]) => before.get(key) !== value);
    chosen = { ...chosen, ...Object.fromEntries(changes) };
    sessionStorage.setItem("advice", JSON.stringify({ ...chosen, dashboards: undefined }));
    setOwn(chosen);
  };
  return [readers, choose];
}

export function ReadersForm({
  known,
  readers,
  hasAdvice,
  onChange,
}: {
  known: Live<ReadersView>;
  readers: Readers;
  hasAdvice: boolean;
  onChange: (readers: Readers) => void;
}): VNode {
  const { dashboards } = readers;
  const { sources = [], unchecked = [], mayChange = false } = known.data ?? {};
  const isBlind = dashboards.length + sources.length === 0;
  const reading = useAction<readonly string[]>();
  const add = (input: HTMLInputElement): void =>
    reading.run(async () => {
      const files = [...(input.files ?? [])];
      const added = await Promise.all(
        files.map(async (file) => ({ name: file.name, text: await file.text() })),
      );
      input.value = "";
      if (added.length === 0) return [];
      if (mayChange)
        return await post<string[]>("rules/readers", { dashboards: added }).finally(known.refresh);
      // A file with the name of an earlier one is added too: it may come from another folder.
      const kept = dashboards.filter((old) => !added.some(({ text }) => text === old.text));
      onChange({ ...readers, dashboards: [...kept, ...added] });
      return [];
    });
  const seconds = (key: "scrapeIntervalSeconds" | "queryOffsetSeconds", min: number): VNode => (
    <input
      type="number"
      min={min}
      max={3_600}
      required
      defaultValue={readers[key]}
      onChange={({ currentTarget: input }) =>
        input.reportValidity() && onChange({ ...readers, [key]: input.valueAsNumber })
      }
    />
  );
  const aside = dashboards.length > 0 && (
    <>
      <span class="quiet" title={dashboards.map(({ name }) => name).join("\n")}>
        {counted(dashboards.length, "file")} for this visit, as you may not store any
      </span>
      <button onClick={() => onChange({ ...readers, dashboards: [] })}>Remove files</button>
    </>
  );
  return (
    <Card title="Who reads the metrics" aside={aside}>
      <Loaded live={known}>
        {() =>
          sources.length > 0 && (
            <Table
              label="Stored readers"
              stacks
              columns={["Source", "Kind", ">Expressions", "Read", ...(mayChange ? ["Action"] : [])]}
            >
              {sources.map(({ name, kind, expressions, readMillis }) => (
                <tr key={kind + name}>
                  <td class="wide">{name}</td>
                  <td>{kind}</td>
                  <td class="number">{numberText(expressions)}</td>
                  <td>{readMillis === 0 ? "damaged" : <Ago millis={readMillis} />}</td>
                  {mayChange && (
                    <td class="bare last">
                      <DialogButton
                        title="Forget these readers?"
                        verb="Forget"
                        label={`Forget ${name}`}
                        onConfirm={() => post("rules/forget", { name, kind }).then(known.refresh)}
                      >
                        <p class="prose">Rules are then no longer checked against {name}.</p>
                      </DialogButton>
                    </td>
                  )}
                </tr>
              ))}
            </Table>
          )
        }
      </Loaded>
      {(mayChange || hasAdvice) && (
        <div class="padded fields">
          <label>
            Add dashboards and alerts
            <input type="file" multiple onChange={(event) => add(event.currentTarget)} />
          </label>
          <label>
            Metrics that none of them reads
            <select
              disabled={isBlind}
              value={isBlind ? "aggregate" : readers.unread}
              onChange={({ currentTarget: { value } }) =>
                onChange({
                  ...readers,
                  unread: value === "drop" || value === "aggregate" ? value : "keep",
                })
              }
            >
              {Object.entries(unreadChoices).map(([value, text]) => (
                <option value={value}>{text}</option>
              ))}
            </select>
          </label>
          <label>
            Scrape interval, in seconds
            {seconds("scrapeIntervalSeconds", 1)}
          </label>
          <label>
            rule_query_offset, in seconds
            {seconds("queryOffsetSeconds", 0)}
          </label>
        </div>
      )}
      <Failure of={reading} />
      {unchecked.length > 0 && (
        <Notice tone="warn">Not checked against the rules: {someOf(unchecked)}.</Notice>
      )}
      {reading.result?.map((warning) => (
        <Notice tone="warn">{warning}</Notice>
      ))}
    </Card>
  );
}

/** The readers that need what a rule takes away, each with the change that brings it back. */
export function Conflicts(
  props: Pick<ReadersView, "conflicts" | "mayChange" | "price"> &
    Pick<Costs, "rules"> & { onDone(stored: Stored): void },
): VNode {
  const action = useAction();
  const costOf = (namespace: string, name: string): string => {
    const own = props.rules.find((each) => each.namespace === namespace && each.name === name);
    const saved =
      own && own.matches > own.makes ? `: ${savingText(own.matches - own.makes, props.price)}` : "";
    return `That may cost all that the rule saves${saved}.`;
  };
  return (
    <>
      {props.conflicts.map(({ namespace, version, rule, isPartial, losses, mend }) => (
        <Notice tone={isPartial ? "info" : "warn"}>
          <div class="conflict">
            <div>
              {losses.slice(0, shownReaders).map(({ loss, readers }) => (
                <div>
                  <strong>{loss.replace(/^t/, "T")}.</strong> That breaks {someOf(readers)}.
                </div>
              ))}
              {losses.length > shownReaders && (
                <div>And {counted(losses.length - shownReaders, "more conflict")}.</div>
              )}
              {props.mayChange ? "To mend it" : "A user who may change rules can mend it"}: {mend}{" "}
              {costOf(namespace, rule)}
            </div>
            {props.mayChange && (
              <button
                class="primary"
                aria-label={`Mend ${rule}`}
                disabled={action.isBusy}
                onClick={() =>
                  action.run(() =>
                    post<Stored>("rules/mend", { namespace, version, rule }).then(props.onDone),
                  )
                }
              >
                Mend
              </button>
            )}
          </div>
        </Notice>
      ))}
      <Failure of={action} />
    </>
  );
}

function someOf(readers: readonly string[]): string {
  const more = readers.length - shownReaders;
  return [...readers.slice(0, shownReaders), ...(more > 0 ? [`and ${more} more`] : [])].join("; ");
}
