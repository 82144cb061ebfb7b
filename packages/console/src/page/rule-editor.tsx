/** Edits all rules of a namespace as one file, and tries them before they are applied. */
import type { VNode } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type {
  AppliedFile,
  DryRunResult,
  PreviewedRules,
  RuleProblem,
  RuleText,
  SeriesExplanation,
} from "../api.ts";
import { draftHook } from "./drafts.ts";
import type { Editor } from "./editor.ts";
import { counted } from "./format.ts";
import { useAction } from "./live.ts";
import { ConfirmDialog, Badge, Card, Failure, Notice } from "./parts.tsx";
import { get, post, withQuery } from "./requests.ts";
import { Applied, breaksReaders, DryRun, Explanation, Preview, Refusal } from "./rule-results.tsx";

const example = `rules:
  - match: http_requests_total
    without: [instance, pod]
    interval: 30s
    type: counter
`;
const noProblems: readonly RuleProblem[] = [];
const typingMillis = 300;
const shownProblems = 20;
const useDraft = draftHook<RuleText>((namespace) => `the rules of "${namespace}"`);
const useSeries = draftHook<string>();

interface Edited {
  readonly namespace: string;
  readonly text: string;
}

/** @param version - The stored version. The editor follows new versions until the user types. */
export function RuleEditor({
  namespace,
  version,
  onChange,
}: {
  namespace: string;
  version: number;
  onChange: () => void;
}): VNode {
  const stored = useAction<RuleText>();
  const [draft, setDraft] = useDraft(namespace);
  const [applied, setApplied] = useState<AppliedFile | undefined>(undefined);
  const [isAsking, setAsking] = useState(false);
  useEffect(() => stored.run(() => get(withQuery("rules/text", { namespace }))), [version]);
  const { text, version: base } = draft ?? stored.result ?? { text: "", version };
  const problems = useAction<readonly RuleProblem[]>([text]);
  const validate = (): void => problems.run(() => post("rules/validate", { namespace, text }));
  useEffect(() => {
    // A namespace without rules has no text, which is no mistake.
    if (text === "" && draft === undefined) return undefined;
    const timer = setTimeout(validate, typingMillis);
    return () => clearTimeout(timer);
  }, [text]);
  const type = (typed: string): void =>
    setDraft(typed === stored.result?.text ? undefined : { text: typed, version: base });
  const finish = (outcome: AppliedFile): void => {
    stored.run(async () => {
      const result = await get<RuleText>(withQuery("rules/text", { namespace }));
      setDraft(undefined);
      return result;
    });
    setAsking(false);
    setApplied(outcome);
    onChange();
  };
  const hasErrors = problems.result?.some(({ severity }) => severity === "error") === true;
  const controls = (
    <>
      {text === "" && stored.result && (
        <button onClick={() => type(example)}>Start with an example</button>
      )}
      {draft && <button onClick={() => setDraft(undefined)}>Discard</button>}
      <button
        class="primary"
        disabled={draft === undefined || hasErrors}
        onClick={() => setAsking(true)}
      >
        Review and apply
      </button>
    </>
  );
  return (
    <>
      <Failure of={stored} />
      {applied && draft === undefined && <Applied applied={applied} />}
      {draft && draft.version < version && !isAsking && (
        <Notice tone="warn">
          Somebody else has stored version {version} since you began; see the history.{" "}
          <button onClick={() => setDraft({ text, version })}>Keep mine, in place of theirs</button>
        </Notice>
      )}
      <div class="panes even">
        <Card
          title={base === 0 ? "No rules yet" : `Version ${base}${draft ? ", edited" : ""}`}
          aside={controls}
        >
          <Code
            text={text}
            isReady={stored.result !== undefined}
            problems={problems.result}
            onInput={type}
          />
          {problems.error && (
            <div class="padded">
              <Notice tone="bad">
                This text is not checked. {problems.error.message}{" "}
                <button onClick={validate}>Check again</button>
              </Notice>
            </div>
          )}
        </Card>
        <Trial namespace={namespace} text={text} version={version} />
      </div>
      {isAsking && (
        <Review
          namespace={namespace}
          text={text}
          version={base}
          onDone={finish}
          onClose={() => setAsking(false)}
        />
      )}
    </>
  );
}

interface CodeProps {
  readonly text: string;
  /** Whether the stored text has been read. */
  readonly isReady: boolean;
  /** The problems of this very text; undefined until it has been checked. */
  readonly problems: readonly RuleProblem[] | undefined;
  onInput(text: string): void;
}

/** The text editor, and its problems below. Each problem leads to its place. */
function Code({ text, isReady, problems: found, onInput }: CodeProps): VNode {
  const problems = found ?? noProblems;
  const host = useRef<HTMLDivElement>(null);
  const latest = useRef(onInput);
  latest.current = onInput;
  const loading = useAction<Editor>();
  const { result: editor } = loading;
  useEffect(() => {
    if (!isReady || editor !== undefined || loading.isBusy) return;
    loading.run(async () => {
      const { createEditor } = await import("./editor.ts");
      if (host.current === null) throw new Error("The page was left");
      return createEditor(host.current, {
        label: "Rules in YAML",
        text,
        placeholder: example,
        loadMetrics: () => get("rules/metrics"),
        onInput: (typed) => latest.current(typed),
      });
    });
  }, [isReady]);
  useEffect(() => () => editor?.destroy(), [editor]);
  // A later effect could put back a text that the user has changed since.
  useLayoutEffect(() => editor?.setText(text), [editor, text]);
  useEffect(
    () => editor?.markLines(problems.flatMap(({ line }) => line ?? [])),
    [editor, problems],
  );
  const goTo = ({ line = 1, column = 1 }: RuleProblem): void => editor?.goTo(line, column);
  return (
    <>
      <Failure of={loading} />
      <div class="editor" ref={host} />
      <div class="problems" role="status">
        {found?.length === 0 && <Badge tone="good">no problems</Badge>}
        {problems.slice(0, shownProblems).map((problem) => (
          <button onClick={() => goTo(problem)}>
            <Badge tone={problem.severity === "error" ? "bad" : "warn"}>{problem.severity}</Badge>
            <span>
              {problem.line !== undefined && `Line ${problem.line}: `}
              {problem.message}
            </span>
          </button>
        ))}
        {problems.length > shownProblems && (
          <span class="quiet">and {counted(problems.length - shownProblems, "more problem")}</span>
        )}
      </div>
    </>
  );
}

/** Explains series, or makes a dry run, with the rules in the editor. */
function Trial({ namespace, text, version }: Edited & { version: number }): VNode {
  const [series = "", setSeries] = useSeries(namespace);
  const [files, setFiles] = useState<readonly File[]>([]);
  const [offset, setOffset] = useState("");
  const basis = [text, version, series, files, offset];
  const action = useAction<DryRunResult | readonly SeriesExplanation[]>(basis);
  const explain = (): void => action.run(() => post("rules/explain", { namespace, text, series }));
  const dryRun = (): void =>
    action.run(async () => {
      const read = files.map(async (file) => ({
        name: file.name,
        text: await file.text(),
      }));
      return post("rules/dry-run", {
        namespace,
        text,
        series,
        dashboards: await Promise.all(read),
        ...(offset !== "" && { queryOffsetSeconds: Number(offset) }),
      });
    });
  return (
    <Card title="Try these rules">
      <div class="padded stack">
        <label>
          Series, one a line. If empty, a dry run uses the series that arrive at the aggregators
          <textarea
            rows={3}
            wrap="off"
            spellcheck={false}
            placeholder={'http_requests_total{job="web",pod="web-1"}'}
            value={series}
            onInput={(event) => setSeries(event.currentTarget.value)}
          />
        </label>
        <label>
          Dashboards and alerts that a dry run checks beside the stored ones
          <input
            type="file"
            multiple
            onChange={(event) => setFiles([...(event.currentTarget.files ?? [])])}
          />
        </label>
        <label>
          Prometheus' rule_query_offset, in seconds
          <input
            type="number"
            min={0}
            max={86_400}
            placeholder="0"
            onInput={(event) => setOffset(event.currentTarget.value)}
          />
        </label>
        <div class="controls">
          {action.isBusy && (
            <span class="quiet" role="status">
              Working…
            </span>
          )}
          <button onClick={explain}>Explain</button>
          <button onClick={dryRun}>Dry run</button>
        </div>
        <Failure of={action} />
        {action.result && (
          <div class="stack" role="group" aria-label="Result">
            {"series" in action.result ? (
              <DryRun result={action.result} />
            ) : (
              action.result.map((each) => <Explanation explanation={each} />)
            )}
          </div>
        )}
      </div>
    </Card>
  );
}

/** Shows what would change, and applies it. */
function Review(
  props: Edited & { version: number; onDone: (applied: AppliedFile) => void; onClose: () => void },
): VNode {
  const { namespace, text, version, onDone, onClose } = props;
  const preview = useAction<PreviewedRules>();
  const action = useAction();
  // A failure to apply may mean that the preview is outdated.
  useEffect(() => preview.run(() => post("rules/preview", { namespace, text })), [action.error]);
  const { readersHash } = preview.result ?? {};
  const apply = async (reason: string): Promise<void> => {
    onDone(
      await post<AppliedFile>("rules/apply", { namespace, text, version, reason, readersHash }),
    );
  };
  const isRefused = preview.result !== undefined && breaksReaders(preview.result);
  const isBusy = action.isBusy || preview.isBusy || preview.result === undefined || isRefused;
  return (
    <ConfirmDialog
      title={`Apply to ${namespace}?`}
      verb="Apply"
      action={{ ...action, error: action.error ?? preview.error, isBusy }}
      onConfirm={(field) => apply(field("reason"))}
      onClose={onClose}
    >
      {preview.result && <Preview preview={preview.result} />}
      {isRefused && preview.result && <Refusal preview={preview.result} />}
      <label>
        Reason
        <input name="reason" />
      </label>
    </ConfirmDialog>
  );
}
