/** One key: its value, its history, and changes by compare-and-swap. */
import type { VNode } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import type { KeyHistory, KeyVersion } from "../api.ts";
import { draftHook } from "./drafts.ts";
import { Form } from "./form.tsx";
import { bytesText } from "./format.ts";
import { type Live, useAction, useLive } from "./live.ts";
import { ConfirmDialog, Card, Countdown, Failure, Lines, Loaded, Notice, Tabs } from "./parts.tsx";
import type { Place } from "./place.ts";
import { get, post, RequestError, withQuery } from "./requests.ts";
import {
  contentOf,
  difference,
  editableFormOf,
  encoded,
  formsOf,
  headerOf,
  shown,
  type ValueForm,
  valueOf,
} from "./values.ts";

const formNames = { json: "JSON", text: "Text", hex: "Hex" } as const;
const useDraft = draftHook<{ readonly base: KeyVersion; readonly typed: string }>(
  (name) => `the key ${name}`,
);

interface KeyProps {
  readonly name: string;
  readonly live: Live<KeyVersion | null>;
}

export function KeyPane({ place, name }: { place: Place; name: string }): VNode {
  const live = useLive<KeyVersion | null>(withQuery("key", { key: name }));
  const [draft] = useDraft(name);
  const [edited, setEdited] = useState(draft?.base);
  const [deleted, setDeleted] = useState<KeyVersion | undefined>(undefined);
  const deletion = useAction([deleted]);
  const remove = async ({ modRevision }: KeyVersion): Promise<void> => {
    await post("key", { key: name, modRevision, value: null });
    location.assign(place.with({ key: "" }));
  };
  const present = live.data ?? undefined;
  const controls = present !== undefined && edited === undefined && (
    <>
      <button onClick={() => setEdited(present)}>Edit</button>
      <button onClick={() => setDeleted(present)}>Delete</button>
    </>
  );
  const content = (version: KeyVersion | null): VNode => {
    if (edited !== undefined)
      return <Editor name={name} live={live} base={edited} onClose={() => setEdited(undefined)} />;
    if (version === null) return <Notice tone="info">There is no such key.</Notice>;
    const { createRevision, modRevision, lease, consul } = version;
    return (
      <>
        <dl class="facts">
          <div>
            <dt>Version</dt>
            <dd>{version.version}</dd>
          </div>
          <div>
            <dt>Changed at revision</dt>
            <dd>{modRevision}</dd>
          </div>
          <div>
            <dt>Created at revision</dt>
            <dd>{createRevision}</dd>
          </div>
          {consul && (
            <div>
              <dt>Consul's flags</dt>
              <dd>{consul.flags}</dd>
            </div>
          )}
          {consul?.session && (
            <div>
              <dt>Acquired by session</dt>
              <dd>{consul.session}</dd>
            </div>
          )}
          {lease && (
            <div>
              <dt>Lease {lease.id}</dt>
              <dd>
                <Countdown lease={lease} atMillis={live.atMillis} />
              </dd>
            </div>
          )}
        </dl>
        <Tabs place={place} views={{ "": "Value", history: "History" }} />
        {place.get("view") === "history" ? (
          <History name={name} live={live} place={place} />
        ) : (
          <Shown base64={contentOf(version)} />
        )}
      </>
    );
  };
  return (
    <Card title={<code>{name}</code>} aside={controls}>
      <div class="padded stack">
        <Loaded live={live}>{content}</Loaded>
      </div>
      {deleted && (
        <ConfirmDialog
          title="Delete this key?"
          verb="Delete"
          action={deletion}
          onConfirm={() => remove(deleted)}
          onClose={() => setDeleted(undefined)}
        >
          <p>
            <code>{name}</code>
          </p>
        </ConfirmDialog>
      )}
    </Card>
  );
}

/** The form for a key that does not exist yet. */
export function NewKey({ place }: { place: Place }): VNode {
  const action = useAction();
  const create = async (key: string, text: string): Promise<void> => {
    await post("key", { key, modRevision: 0, value: encoded(text, "text") });
    location.assign(place.with({ key, view: "" }));
  };
  return (
    <Card title="New key">
      <div class="padded">
        <Form
          name="New key"
          action={action}
          onSubmit={(field) => create(field("key"), field("value").replaceAll("\r\n", "\n"))}
        >
          <label>
            Key
            <input name="key" class="code" required defaultValue={place.get("prefix")} />
          </label>
          <label>
            Value
            <textarea name="value" rows={10} spellcheck={false} />
          </label>
          <Failure of={action} />
          <div class="controls">
            <button type="reset">Discard</button>
            <button class="primary" disabled={action.isBusy}>
              Create
            </button>
          </div>
        </Form>
      </div>
    </Card>
  );
}

function Shown({ base64 }: { base64: string }): VNode {
  const value = useMemo(() => valueOf(base64), [base64]);
  const forms = useMemo(() => formsOf(value), [value]);
  const [chosen, choose] = useState<ValueForm | undefined>(undefined);
  const form = forms.find((each) => each === chosen) ?? forms[0] ?? "hex";
  const text = useMemo(() => shown(value, form), [value, form]);
  return (
    <>
      <div class="controls">
        <span class="quiet">{bytesText(value.bytes.length)}</span>
        {forms.map((each) => (
          <button aria-pressed={each === form} onClick={() => choose(each)}>
            {formNames[each]}
          </button>
        ))}
      </div>
      <pre class="lines" tabIndex={0} role="group" aria-label="Value">
        {text}
      </pre>
    </>
  );
}

/**
 * The form that edits a key's value.
 *
 * @param base - The version that the user has seen. The write fails if the key has changed since.
 */
function Editor({
  name,
  live,
  base,
  onClose,
}: KeyProps & { base: KeyVersion; onClose: () => void }): VNode {
  const [first] = useState(() => valueOf(contentOf(base)));
  const form = editableFormOf(first);
  const [draft, setDraft] = useDraft(name);
  const [untouched] = useState(() => shown(first, form));
  const typed = draft?.typed ?? untouched;
  const close = (): void => {
    setDraft(undefined);
    onClose();
  };
  const action = useAction();
  const save = (modRevision: number): void =>
    action.run(async () => {
      // Consul's header is taken from the version that is being replaced.
      const replaced = modRevision === base.modRevision ? base : other;
      const value = btoa(headerOf(replaced) + atob(encoded(typed, form, first)));
      await post("key", { key: name, modRevision, value }).finally(live.refresh);
      close();
    });
  const other = live.data ?? undefined;
  const isConflict = other?.modRevision !== base.modRevision;
  const isExplained =
    isConflict && action.error instanceof RequestError && action.error.status === 409;
  return (
    <>
      <label>
        {form === "hex" ? "Value, in hex" : "Value"}
        <textarea
          rows={14}
          spellcheck={false}
          value={typed}
          onInput={(event) => setDraft({ base, typed: event.currentTarget.value })}
        />
      </label>
      {!isExplained && <Failure of={action} />}
      {isConflict && !action.isBusy && (
        <>
          <Notice tone="warn">
            Somebody else has {other ? "changed" : "deleted"} this key since you began. Your edit is
            not saved.
          </Notice>
          {other && (
            <Lines
              label="Their change"
              text={difference(valueOf(contentOf(base)), valueOf(contentOf(other)))}
            />
          )}
        </>
      )}
      <div class="controls">
        <button onClick={close}>Cancel</button>
        {isConflict && (
          <button onClick={() => save(other?.modRevision ?? 0)}>Replace their change</button>
        )}
        <button
          class="primary"
          disabled={action.isBusy || isConflict}
          onClick={() => save(base.modRevision)}
        >
          Save
        </button>
      </div>
    </>
  );
}

const historyEnds = {
  created: "",
  compacted: "Earlier versions are compacted.",
  limit: "Earlier versions are not shown.",
} as const;

function History({ name, live, place }: KeyProps & { place: Place }): VNode {
  const modRevision = live.data?.modRevision ?? 0;
  const history = useAction<KeyHistory>();
  const change = useAction<{ revision: number; value: string; text: string }>();
  const restoring = useAction([place.get("revision")]);
  useEffect(() => history.run(() => get(withQuery("key/history", { key: name }))), [modRevision]);
  const { versions = [], end = "created" } = history.result ?? {};
  const at = Math.max(
    0,
    versions.findIndex((each) => String(each.modRevision) === place.get("revision")),
  );
  const chosen = versions[at];
  const previous = versions[at + 1];
  useEffect(() => {
    if (chosen === undefined) return;
    const read = async (revision: number): Promise<string> =>
      contentOf(await get<KeyVersion>(withQuery("key", { key: name, revision })));
    change.run(async () => {
      const [value, before] = await Promise.all([
        read(chosen.modRevision),
        previous && read(previous.modRevision),
      ]);
      const after = valueOf(value);
      const text =
        before === undefined
          ? shown(after, formsOf(after)[0] ?? "hex").replace(/^/gm, " ")
          : difference(valueOf(before), after);
      return { revision: chosen.modRevision, value, text };
    });
  }, [chosen?.modRevision]);
  const restore = (content: string): void =>
    restoring.run(async () => {
      const value = btoa(headerOf(live.data ?? undefined) + atob(content));
      await post("key", { key: name, modRevision, value }).finally(live.refresh);
      location.assign(place.with({ revision: "" }));
    });
  const result = change.result?.revision === chosen?.modRevision ? change.result : undefined;
  return (
    <>
      <nav class="controls versions" aria-label="Versions">
        {versions.map((each) => (
          <a
            class="button"
            href={place.with({ revision: each.modRevision })}
            aria-current={each === chosen}
            title={`revision ${each.modRevision}`}
          >
            v{each.version}
          </a>
        ))}
        <span class="quiet">{historyEnds[end]}</span>
      </nav>
      {[history, change, restoring].map((action) => (
        <Failure of={action} />
      ))}
      {chosen && (
        <p class="quiet">
          {previous
            ? `What revision ${chosen.modRevision} has changed:`
            : `The value at revision ${chosen.modRevision}:`}
        </p>
      )}
      {result && <Lines label="Difference" text={result.text} />}
      {result && at > 0 && (
        <div class="controls">
          <button disabled={restoring.isBusy} onClick={() => restore(result.value)}>
            Restore this version
          </button>
        </div>
      )}
    </>
  );
}
