/**
 * The text editor for rules, on CodeMirror. It is a file of its own in the site, which only the
 * page "Rules" loads.
 *
 * It lives in a shadow root. There CodeMirror adopts style sheets, where it would otherwise add a
 * `<style>` element, which the content security policy forbids.
 */
import { acceptCompletion, autocompletion } from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { yaml } from "@codemirror/lang-yaml";
import { HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import { Annotation, StateEffect, StateField } from "@codemirror/state";
import {
  Decoration,
  type DecorationSet,
  EditorView,
  keymap,
  lineNumbers,
  placeholder,
} from "@codemirror/view";
import { tags } from "@lezer/highlight";
import type { MetricLabels } from "../api.ts";
import { completeRules } from "./rule-completion.ts";

export interface EditorOptions {
  /** The editor's name for screen readers. */
  readonly label: string;
  readonly text: string;
  readonly placeholder: string;
  /** Gets the known metrics and their labels. It is called when the editor gets the focus. */
  loadMetrics(): Promise<MetricLabels>;
  /** Called when the user has changed the text. */
  onInput(text: string): void;
}

export interface Editor {
  /** Replaces the text, unless it is the same. */
  setText(text: string): void;
  /** Highlights the lines with these numbers, counted from 1. */
  markLines(lines: readonly number[]): void;
  goTo(line: number, column: number): void;
  destroy(): void;
}

/** How often the metrics are loaded again while the user types, since series keep arriving. */
const reloadMillis = 3_000;

const isFromPage = Annotation.define<boolean>();
const setMarks = StateEffect.define<DecorationSet>();
const faultyLine = Decoration.line({ class: "faulty" });
const marks = StateField.define<DecorationSet>({
  create: () => Decoration.none,
  update: (old, { effects, changes }) =>
    effects.find((each) => each.is(setMarks))?.value ?? old.map(changes),
  provide: (field) => EditorView.decorations.from(field),
});

const colours = HighlightStyle.define([
  { tag: tags.propertyName, color: "var(--accent)" },
  { tag: tags.string, color: "light-dark(#0d6b3c, #62d79b)" },
  { tag: [tags.labelName, tags.typeName, tags.keyword], color: "light-dark(#7d4f00, #f0c160)" },
  { tag: [tags.punctuation, tags.meta], color: "var(--quiet)" },
  { tag: tags.comment, color: "var(--quiet)", fontStyle: "italic" },
]);

const theme = EditorView.theme({
  "&": { height: "100%" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { font: "0.9rem/1.55 var(--mono)" },
  ".cm-content": { padding: "0.7rem 0", caretColor: "var(--text)" },
  ".cm-gutters": { background: "var(--well)", color: "var(--quiet)", border: "0" },
  ".cm-lineNumbers .cm-gutterElement": { minWidth: "2.8rem", paddingRight: "0.6rem" },
  ".cm-placeholder": { color: "var(--quiet)" },
  ".faulty": { background: "color-mix(in srgb, #e5484d 14%, transparent)" },
  ".cm-tooltip": {
    background: "var(--card)",
    border: "1px solid var(--edge)",
    borderRadius: "6px",
  },
  ".cm-tooltip.cm-tooltip-autocomplete > ul": { fontFamily: "var(--mono)" },
  ".cm-tooltip.cm-tooltip-autocomplete > ul > li": { padding: "0.15rem 0.6rem" },
  ".cm-tooltip-autocomplete ul li[aria-selected]": { background: "#4353d9" },
});

/**
 * Replaces a selection with typed text. If Chromium did that, it would try to keep the colours with
 * an inline style, and report a breach of the content security policy.
 */
const typingOver = EditorView.domEventHandlers({
  beforeinput({ inputType, data: insert }, view) {
    if (inputType !== "insertText" || insert === null) return false;
    const { from, to } = selectedIn(view);
    if (from === to) return false;
    const selection = { anchor: from + view.state.toText(insert).length };
    view.dispatch({ changes: { from, to, insert }, selection, userEvent: "input.type" });
    return true;
  },
});

/**
 * The editor learns of a new selection a moment after the browser, which has only the visible
 * lines.
 */
function selectedIn(view: EditorView): { readonly from: number; readonly to: number } {
  const { main } = view.state.selection;
  const root: DocumentOrShadowRoot & { getSelection?: () => Selection | null } = view.root;
  const { anchorNode, anchorOffset, focusNode, focusOffset } = root.getSelection?.() ?? {};
  if (!main.empty || !anchorNode || !focusNode) return main;
  const ends = [view.posAtDOM(anchorNode, anchorOffset), view.posAtDOM(focusNode, focusOffset)];
  return { from: Math.min(...ends), to: Math.max(...ends) };
}

/** Puts an editor into an empty element. */
export function createEditor(host: HTMLElement, options: EditorOptions): Editor {
  const root = host.attachShadow({ mode: "open" });
  let metrics: MetricLabels = {};
  let loadedMillis = 0;
  const load = (): void => {
    if (Date.now() - loadedMillis < reloadMillis) return;
    loadedMillis = Date.now();
    // Without the metrics, keys and outputs are still completed.
    options.loadMetrics().then(
      (loaded) => (metrics = loaded),
      () => undefined,
    );
  };
  const view = new EditorView({
    root,
    parent: root,
    doc: options.text,
    extensions: [
      [yaml(), syntaxHighlighting(colours), theme, lineNumbers(), history(), marks, typingOver],
      placeholder(options.placeholder),
      autocompletion({ icons: false, override: [(context) => completeRules(context, metrics)] }),
      keymap.of([{ key: "Tab", run: acceptCompletion }, ...defaultKeymap, ...historyKeymap]),
      EditorView.contentAttributes.of({ "aria-label": options.label, tabindex: "0" }),
      EditorView.updateListener.of((update) => {
        if (update.view.hasFocus) load();
        if (update.docChanged && !update.transactions.some((each) => each.annotation(isFromPage)))
          options.onInput(update.state.doc.toString());
      }),
    ],
  });
  const lineAt = (line: number) =>
    view.state.doc.line(Math.max(1, Math.min(line, view.state.doc.lines)));
  return {
    setText(text) {
      const { doc } = view.state;
      if (view.state.toText(text).eq(doc)) return;
      view.dispatch({
        changes: { from: 0, to: doc.length, insert: text },
        annotations: isFromPage.of(true),
      });
    },
    markLines(lines) {
      const ranges = [...new Set(lines)].map((line) => faultyLine.range(lineAt(line).from));
      view.dispatch({ effects: setMarks.of(Decoration.set(ranges, true)) });
    },
    goTo(line, column) {
      const { from, to } = lineAt(line);
      view.dispatch({
        selection: { anchor: Math.min(to, from + column - 1) },
        scrollIntoView: true,
      });
      view.focus();
    },
    destroy: () => view.destroy(),
  };
}
