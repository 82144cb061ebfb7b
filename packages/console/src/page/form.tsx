/** The form that all pages and dialogs use. */
import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { draftHook } from "./drafts.ts";
import type { Action } from "./live.ts";

/** The properties of a {@link Form}. */
export interface FormProps {
  /** The name under which the typed text is kept. Without one, none is. */
  readonly name?: string;
  /** Tracks the change. */
  readonly action: Pick<Action<void>, "run">;
  /** Makes the change, with a function that gets a field's text by its name. */
  onSubmit(field: (name: string) => string): Promise<unknown>;
  readonly children?: ComponentChildren;
}

type Field = HTMLInputElement | HTMLTextAreaElement | HTMLSelectElement;

function isField(target: EventTarget | null): target is Field {
  return target instanceof Element && target.matches("input, textarea, select");
}

/** The text of each field that the user has changed, or whether it is checked. */
const useDraft = draftHook<Readonly<Record<string, string | boolean>>>(
  (name) => `the form "${name}"`,
);

/**
 * A form that is handled in the page. What is typed into it, except passwords, comes back whenever
 * it is shown again, until the change has succeeded or a button of the type `reset` is pressed.
 */
export function Form({ name = "", action, onSubmit, children }: FormProps): VNode {
  const form = useRef<HTMLFormElement>(null);
  const [draft, setDraft] = useDraft(name);
  const [restored] = useState(draft);
  useLayoutEffect(() => {
    for (const [own, typed] of Object.entries(restored ?? {})) {
      const field = form.current?.elements.namedItem(own);
      if (field) Object.assign(field, { [typeof typed === "string" ? "value" : "checked"]: typed });
    }
  }, []);
  const keep = (field: Field): void => {
    if (name === "" || field.name === "" || field.type === "password") return;
    const typed = field.type === "checkbox" ? field.matches(":checked") : field.value;
    setDraft({ ...draft, [field.name]: typed });
  };
  return (
    <form
      ref={form}
      class="stack"
      onInput={(event) => isField(event.target) && keep(event.target)}
      onReset={() => setDraft(undefined)}
      onSubmit={(event) => {
        event.preventDefault();
        const data = new FormData(event.currentTarget);
        action.run(async () => {
          await onSubmit((own) => String(data.get(own) ?? ""));
          setDraft(undefined);
        });
      }}
    >
      {children}
      {restored && draft && (
        <p class="quiet" role="status">
          This form shows what you typed earlier, and did not save.
        </p>
      )}
    </form>
  );
}
