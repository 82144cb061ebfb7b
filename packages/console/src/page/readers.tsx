/** The dashboards and alerts that the user gives, and the settings under which they are evaluated. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { counted } from "./format.ts";
import { useAction } from "./live.ts";
import { Card, Failure } from "./parts.tsx";

/** What advice is checked against. It is the body of the requests for advice. */
export interface Readers {
  readonly dashboards: readonly { readonly name: string; readonly text: string }[];
  readonly unread: "keep" | "aggregate" | "drop";
  readonly scrapeIntervalSeconds: number;
  readonly queryOffsetSeconds: number;
}

export const readersNotice: string =
  "No dashboards or alerts were given, so nothing is known about who reads these metrics. " +
  "The rules below only sum counters and histograms over pods and instances, and break every query that needs one. " +
  "Add your files above for advice that keeps their values.";

const unreadChoices = { keep: "Keep", aggregate: "Sum over instances", drop: "Drop" } as const;

/** Kept while the user visits other pages. */
let last: Readers = {
  dashboards: [],
  unread: "keep",
  scrapeIntervalSeconds: 15,
  queryOffsetSeconds: 0,
};

export function useReaders(): readonly [Readers, (readers: Readers) => void] {
  const [readers, setReaders] = useState(last);
  return [readers, (next) => setReaders((last = next))];
}

export function ReadersForm({
  readers,
  onChange,
}: {
  readers: Readers;
  onChange: (readers: Readers) => void;
}): VNode {
  const { dashboards } = readers;
  const reading = useAction();
  const add = (input: HTMLInputElement): void =>
    reading.run(async () => {
      const files = [...(input.files ?? [])];
      const added = await Promise.all(
        files.map(async (file) => ({ name: file.name, text: await file.text() })),
      );
      input.value = "";
      // A file with the name of an earlier one is added too: it may come from another folder.
      const kept = dashboards.filter((old) => !added.some(({ text }) => text === old.text));
      onChange({ ...readers, dashboards: [...kept, ...added] });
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
        {counted(dashboards.length, "file")}
      </span>
      <button onClick={() => onChange({ ...readers, dashboards: [] })}>Remove files</button>
    </>
  );
  return (
    <Card title="Who reads the metrics" aside={aside}>
      <div class="padded fields">
        <label>
          Add dashboards and alerts
          <input type="file" multiple onChange={(event) => add(event.currentTarget)} />
        </label>
        <label>
          Metrics that none of them reads
          <select
            disabled={dashboards.length === 0}
            value={dashboards.length === 0 ? "aggregate" : readers.unread}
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
        <Failure of={reading} />
      </div>
    </Card>
  );
}
