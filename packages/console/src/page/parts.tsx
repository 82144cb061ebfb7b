/** Components that all pages share. Untrusted text is only ever rendered as a text node. */
import type { ComponentChildren, VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { ClusterIdentity, LeaseView, Page } from "../api.ts";
import { Form, type FormProps } from "./form.tsx";
import { dateText, durationText, numberText } from "./format.ts";
import { type Action, type Live, useAction, useLive, useNow } from "./live.ts";
import { type Place, placeOf } from "./place.ts";
import { sessionEvents } from "./requests.ts";

/** The colour of a state. A word always accompanies it, so that nothing depends on colour alone. */
export type Tone = "good" | "warn" | "bad" | "info" | "plain";

interface Parent {
  readonly children?: ComponentChildren;
}

const titleParts = { page: "", cluster: "" };

function useTitle(part: keyof typeof titleParts, text: string): void {
  useEffect(() => {
    titleParts[part] = text;
    document.title = [titleParts.page, titleParts.cluster, "Quorate"].filter(Boolean).join(" · ");
  }, [text]);
}

/**
 * Names the cluster, also in the window's title. Its id tells apart clusters with equal members.
 */
export function ClusterName(): VNode {
  const { data } = useLive<ClusterIdentity>("identity", { pauseMillis: 15_000 });
  const names = data?.memberNames.join(", ");
  const id = data?.id.slice(0, 8);
  useTitle("cluster", data ? `${names} (${id})` : "");
  return (
    <div class="cluster" title={data && `Cluster ${data.id}, with the members ${names}`}>
      <strong class="cut">{names}</strong>
      <span class="quiet">{data && `cluster ${id}`}</span>
    </div>
  );
}

/** The heading of a page, with the way back and some controls. */
export function Heading(
  props: Parent & { title: string; back?: readonly [text: string, link: string] },
): VNode {
  const { title, back, children } = props;
  useTitle("page", title);
  return (
    <header class="heading">
      <div>
        {back && (
          <a class="back" href={back[1]}>
            ← {back[0]}
          </a>
        )}
        <h1>{title}</h1>
      </div>
      <div class="controls">{children}</div>
    </header>
  );
}

/** Renders polled data, with a notice if they are out of date. */
export function Loaded<Data>({
  live,
  children,
}: {
  live: Live<Data>;
  children: (data: Data) => ComponentChildren;
}): VNode {
  const { data, error, atMillis, isLate } = live;
  const late = "No response yet. The store may be busy, or have no quorum; see the page Cluster.";
  if (data === undefined)
    return error ? (
      <Notice tone={error.status === 403 ? "info" : "bad"}>{error.message}</Notice>
    ) : (
      <p class="quiet" role="status">
        {isLate ? late : "Loading…"}
      </p>
    );
  return (
    <>
      {error && (
        <Notice tone="bad">
          {error.message.replace(/\.?$/, ".")} This is what was known <Ago millis={atMillis} />.
          Trying again.
        </Notice>
      )}
      {isLate && !error && (
        <Notice tone="warn">
          {late} This is what was known <Ago millis={atMillis} />.
        </Notice>
      )}
      <div class={error || isLate ? "stack stale" : "stack"}>{children(data)}</div>
    </>
  );
}

/** A highlighted message. */
export function Notice({ tone, children }: Parent & { tone: Tone }): VNode {
  return (
    <div class={`notice ${tone}`} role={tone === "bad" ? "alert" : "status"}>
      {children}
    </div>
  );
}

/** The error of an action, if it has failed. */
export function Failure({ of }: { of: Pick<Action<unknown>, "error"> }): VNode | null {
  return of.error ? <Notice tone="bad">{of.error.message}</Notice> : null;
}

/** A coloured label with a state. */
export function Badge({ tone, children }: Parent & { tone: Tone }): VNode {
  return <span class={`badge ${tone}`}>{children}</span>;
}

/** A boxed section of a page. */
export function Card({
  title,
  aside,
  children,
}: Parent & { title?: ComponentChildren; aside?: ComponentChildren }): VNode {
  return (
    <section class="card">
      {title !== undefined && (
        <header>
          <h2>{title}</h2>
          <div class="controls">{aside}</div>
        </header>
      )}
      {children}
    </section>
  );
}

/** The placeholder for an empty page, with a command that would fill it. */
export function Empty({
  title,
  command,
  children,
}: Parent & { title: string; command?: string }): VNode {
  return (
    <section class="card empty">
      <h2>{title}</h2>
      {children && <p>{children}</p>}
      {command !== undefined && <pre>{command}</pre>}
    </section>
  );
}

/**
 * A table. A heading that begins with `>` is right-aligned. On a narrow screen the table scrolls
 * sideways, unless it `stacks`: then each row is a block, and its cells carry their headings.
 */
export function Table({
  label,
  columns,
  stacks = false,
  children,
}: Parent & { label: string; columns: readonly string[]; stacks?: boolean }): VNode {
  const headings = columns.map((name, at) => [
    `--heading-${at + 1}`,
    JSON.stringify(name.replace(/^>/, "")),
  ]);
  return (
    <div class="scroll" tabIndex={0} role="group" aria-label={label}>
      <table class={stacks ? "stacks" : undefined} style={Object.fromEntries(headings)}>
        <thead>
          <tr>
            {columns.map((name) => (
              <th scope="col" class={name.startsWith(">") ? "number" : undefined}>
                {name.replace(/^>/, "")}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </div>
  );
}

/** A labelled number, optionally a link. */
export function Figure(
  props: Parent & { name: string; tone?: Tone; link?: string | undefined; isChosen?: boolean },
): VNode {
  const { name, tone = "plain", link, isChosen, children } = props;
  const content = (
    <>
      <span>{name}</span>
      <strong>{children}</strong>
    </>
  );
  if (link === undefined) return <div class={`figure ${tone}`}>{content}</div>;
  return (
    <a class={`figure ${tone}`} href={link} aria-current={isChosen}>
      {content}
    </a>
  );
}

/** A stacked bar. The caller must also show the numbers as text. */
export function Bar({
  parts,
  whole,
}: {
  parts: readonly (readonly [Tone, number])[];
  whole: number;
}): VNode {
  const shown = parts.filter(([, amount]) => amount > 0);
  return (
    <span class="bar" aria-hidden="true">
      {shown.map(([tone, amount]) => (
        <span class={tone} style={{ width: `${(100 * amount) / whole}%` }} />
      ))}
    </span>
  );
}

/** A timestamp as a relative time, with the date as its tooltip. */
export function Ago({ millis }: { millis: number }): VNode {
  const distance = useNow() - millis;
  const text =
    distance < -1_000 ? `in ${durationText(-distance)}` : `${durationText(distance)} ago`;
  return (
    <time dateTime={new Date(millis).toJSON()} title={dateText(millis)}>
      {text}
    </time>
  );
}

/** A lease's remaining TTL, counting down from `atMillis`, when it was read. */
export function Countdown({ lease, atMillis }: { lease: LeaseView; atMillis: number }): VNode {
  const { ttlSeconds, grantedSeconds = 0 } = lease;
  const passed = Math.floor((useNow() - atMillis) / 1_000);
  if (ttlSeconds === undefined) return <span class="quiet">unknown</span>;
  const left = Math.max(0, ttlSeconds - passed);
  return (
    <span class="meter">
      <Bar parts={[[left < grantedSeconds / 4 ? "warn" : "info", left]]} whole={grantedSeconds} />
      {durationText(1_000 * left)} of {durationText(1_000 * grantedSeconds)}
    </span>
  );
}

/** The search field, bound to the parameter `search`. The key `/` focuses it. */
export function Search({ place, label }: { place: Place; label: string }): VNode {
  const search = place.get("search");
  const [text, setText] = useState(search);
  useEffect(() => setText(search), [search]);
  useEffect(() => {
    if (text === search) return undefined;
    const timer = setTimeout(
      () => location.replace(placeOf(location.hash).with({ search: text, offset: "", from: "" })),
      200,
    );
    return () => clearTimeout(timer);
  }, [text]);
  return (
    <input
      type="search"
      aria-label={label}
      placeholder={label}
      value={text}
      onInput={(event) => setText(event.currentTarget.value)}
    />
  );
}

/** Links to the neighbouring pages of a list, if it has several. */
export function Pager({ place, page }: { place: Place; page: Page<unknown> }): VNode | null {
  const { offset, size, total } = page;
  if (total <= size) return null;
  return (
    <nav class="pager" aria-label="Pages">
      <span class="quiet">
        {numberText(offset + 1)}–{numberText(Math.min(total, offset + size))} of {numberText(total)}
      </span>
      {offset > 0 && (
        <a class="button" href={place.with({ offset: offset - size })}>
          Previous
        </a>
      )}
      {offset + size < total && (
        <a class="button" href={place.with({ offset: offset + size })}>
          Next
        </a>
      )}
    </nav>
  );
}

/** Tabs for the views of a page, selected by the parameter `view`. The first is the default. */
export function Tabs({
  place,
  views,
}: {
  place: Place;
  views: Readonly<Record<string, string>>;
}): VNode {
  return (
    <nav class="tabs" aria-label="Views">
      {Object.entries(views).map(([view, name]) => (
        <a href={place.with({ view })} aria-current={place.get("view") === view}>
          {name}
        </a>
      ))}
    </nav>
  );
}

interface ConfirmDialogProps extends Parent {
  readonly title: string;
  /** The label of the confirming button. */
  readonly verb: string;
  /** What the dialog acts on, where its title does not say so. */
  readonly label?: string;
  readonly action: Pick<Action<void>, "error" | "isBusy" | "run">;
  readonly onConfirm: FormProps["onSubmit"];
  onClose(): void;
}

/** A dialog that asks for confirmation before a change. Only "Cancel" discards what was typed. */
export function ConfirmDialog({
  title,
  label = title,
  verb,
  action,
  onConfirm,
  onClose,
  children,
}: ConfirmDialogProps): VNode {
  const dialog = useRef<HTMLDialogElement>(null);
  useEffect(() => {
    dialog.current?.showModal();
    // A modal dialog would keep the sign-in form from taking input.
    const close = (): void => dialog.current?.close();
    sessionEvents.addEventListener("denied", close);
    return () => sessionEvents.removeEventListener("denied", close);
  }, []);
  return (
    <dialog ref={dialog} onClose={onClose} aria-label={title}>
      <Form name={label} action={action} onSubmit={onConfirm}>
        <h2>{title}</h2>
        {children}
        <Failure of={action} />
        <div class="controls">
          <button type="reset" onClick={() => dialog.current?.close()}>
            Cancel
          </button>
          <button class="primary" disabled={action.isBusy}>
            {verb}
          </button>
        </div>
      </Form>
    </dialog>
  );
}

/** The properties of a {@link DialogButton}. Its children are the dialog's content. */
export interface DialogButtonProps extends Parent, Pick<ConfirmDialogProps, "title" | "verb"> {
  /** The text of the button. @default the verb */
  readonly text?: string;
  /** The button's name for screen readers, where its text alone does not say what it acts on. */
  readonly label?: string;
  /** Makes the change. The dialog closes when that has succeeded. */
  onConfirm(field: (name: string) => string): Promise<unknown>;
}

/** A button that opens a dialog for a change. The dialog keeps the data that it was opened with. */
export function DialogButton(props: DialogButtonProps): VNode {
  const [opened, open] = useState<DialogButtonProps | undefined>(undefined);
  return (
    <>
      <button type="button" aria-label={props.label} onClick={() => open(props)}>
        {props.text ?? props.verb}
      </button>
      {opened && <ChangeDialog {...opened} onClose={() => open(undefined)} />}
    </>
  );
}

function ChangeDialog(props: DialogButtonProps & { onClose(): void }): VNode {
  const action = useAction();
  return (
    <ConfirmDialog
      {...props}
      action={action}
      onConfirm={(field) => props.onConfirm(field).then(props.onClose)}
    />
  );
}

/** A list of short words, each in a box. */
export function Tags({ tags }: { tags: readonly string[] }): VNode {
  return (
    <span class="tags">
      {tags.map((tag) => (
        <span title={tag}>{tag}</span>
      ))}
    </span>
  );
}

/** Text whose lines are coloured by their first character, as in a diff. */
export function Lines({ text, label }: { text: string; label: string }): VNode {
  const tones: Readonly<Record<string, Tone>> = {
    "+": "good",
    "-": "bad",
    "~": "warn",
    "!": "warn",
  };
  const lines = text.trimEnd().split("\n");
  const hidden = lines.splice(2_000).length;
  return (
    <pre class="lines" tabIndex={0} role="group" aria-label={label}>
      {lines.map((line) => (
        <span class={tones[line.charAt(0)]}>
          {line}
          {"\n"}
        </span>
      ))}
      {hidden > 0 && `… and ${numberText(hidden)} more lines`}
    </pre>
  );
}
