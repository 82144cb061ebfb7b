/** The page "Rules": a namespace with its views. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { ChangedRule, NamespaceSummary, RuleChange } from "../api.ts";
import { numberText } from "./format.ts";
import { useAction, useLive } from "./live.ts";
import { Ago, ConfirmDialog, Card, Empty, Heading, Loaded, Table, Tabs } from "./parts.tsx";
import type { Place } from "./place.ts";
import { post, withQuery } from "./requests.ts";
import { RuleEditor } from "./rule-editor.tsx";
import { Changes, CutOverEffects } from "./rule-results.tsx";

const views = { "": "Editor", history: "History" };
const signs = { add: "+", change: "~", delete: "−" } as const;

export function RulesPage({ place }: { place: Place }): VNode {
  const live = useLive<readonly NamespaceSummary[]>("rules");
  const namespace = place.get("namespace") || "default";
  const view = place.get("view");
  const names = [
    ...new Set(["default", namespace, ...(live.data ?? []).map((each) => each.namespace)]),
  ];
  return (
    <>
      <Heading title="Rules">
        <label class="inline">
          Namespace
          <select
            value={namespace}
            onChange={(event) =>
              location.assign(place.with({ namespace: event.currentTarget.value, version: "" }))
            }
          >
            {names.map((name) => (
              <option value={name}>{name}</option>
            ))}
          </select>
        </label>
      </Heading>
      <Tabs place={place} views={views} />
      <Loaded live={live}>
        {(namespaces) => {
          const version = namespaces.find((each) => each.namespace === namespace)?.version ?? 0;
          const shared = { key: namespace, namespace, version, onChange: live.refresh };
          // The editor stays while other views are looked at, and so does what was typed.
          return (
            <>
              <div class="stack" hidden={view !== ""}>
                <RuleEditor {...shared} />
              </div>
              {view === "history" && version === 0 && (
                <Empty
                  title="These rules have no history yet"
                  command="quoratectl rules apply -f rules.yaml"
                />
              )}
              {view === "history" && version > 0 && <History {...shared} place={place} />}
            </>
          );
        }}
      </Loaded>
    </>
  );
}

interface HistoryProps {
  readonly place: Place;
  readonly namespace: string;
  readonly version: number;
  onChange(): void;
}

function History({ place, namespace, version, onChange }: HistoryProps): VNode {
  const live = useLive<readonly RuleChange[]>(withQuery("rules/history", { namespace, version }), {
    pauseMillis: 10_000,
  });
  const [target, setTarget] = useState<{ to: number; version: number } | undefined>(undefined);
  const action = useAction([target]);
  const rollBack = async (reason: string): Promise<void> => {
    await post("rules/rollback", { namespace, ...target, reason });
    setTarget(undefined);
    onChange();
  };
  const chosen = Number(place.get("version")) || version;
  return (
    <Loaded live={live}>
      {(changes) => (
        <>
          {chosen > 1 && (
            <Card title={`What version ${chosen} has changed`}>
              <div class="padded stack">
                <Difference key={chosen} namespace={namespace} from={chosen - 1} to={chosen} />
              </div>
            </Card>
          )}
          <Card>
            <Table
              label="Changes"
              stacks
              columns={["Version", "Changed", "In force", "By", "Rules", "Reason", "Action"]}
            >
              {changes
                .toSorted((a, b) => b.atMillis - a.atMillis)
                .slice(0, 200)
                .map(({ version: to, ...change }) => (
                  <tr aria-current={to === chosen}>
                    <td>{to !== null && <a href={place.with({ version: to })}>Version {to}</a>}</td>
                    <td>
                      <Ago millis={change.atMillis} />
                    </td>
                    <td>
                      {isReplaced(change, changes) ? (
                        "never: replaced before its cut-over"
                      ) : (
                        <Ago millis={change.cutoverMillis} />
                      )}
                    </td>
                    <td>{change.author}</td>
                    <td>
                      {change.rules.slice(0, 5).map(({ op, name }) => (
                        <div>
                          {signs[op]} {name}
                        </div>
                      ))}
                      {change.rules.length > 5 && (
                        <div class="quiet">and {numberText(change.rules.length - 5)} more</div>
                      )}
                    </td>
                    <td class="wide">{change.reason}</td>
                    <td>
                      {to !== null && to < version && (
                        <button onClick={() => setTarget({ to, version })}>
                          Roll back to {to}
                        </button>
                      )}
                    </td>
                  </tr>
                ))}
            </Table>
          </Card>
          {target && (
            <ConfirmDialog
              title={`Roll back to version ${target.to}?`}
              verb="Roll back"
              action={action}
              onConfirm={(field) => rollBack(field("reason"))}
              onClose={() => setTarget(undefined)}
            >
              <Difference namespace={namespace} from={target.version} to={target.to} />
              <RollbackEffects namespace={namespace} from={target.version} to={target.to} />
              <label>
                Reason
                <input name="reason" />
              </label>
            </ConfirmDialog>
          )}
        </>
      )}
    </Loaded>
  );
}

/** Whether later changes of all its rules take effect no later than a change does. */
function isReplaced(change: Omit<RuleChange, "version">, all: readonly RuleChange[]): boolean {
  const overtaking = all.filter(
    (later) => later.atMillis > change.atMillis && later.cutoverMillis <= change.cutoverMillis,
  );
  const names = new Set(overtaking.flatMap(({ rules }) => rules.map(({ name }) => name)));
  return change.rules.length > 0 && change.rules.every(({ name }) => names.has(name));
}

function Difference(versions: { namespace: string; from: number; to: number }): VNode {
  const live = useLive<readonly ChangedRule[]>(withQuery("rules/difference", versions), {
    pauseMillis: 3_600_000,
  });
  return (
    <Loaded live={live}>{(changes) => <Changes changes={changes} label="Difference" />}</Loaded>
  );
}

function RollbackEffects(versions: { namespace: string; from: number; to: number }): VNode {
  const live = useLive<readonly { message: string }[]>(
    withQuery("rules/rollback-effects", versions),
    {
      pauseMillis: 3_600_000,
    },
  );
  return <Loaded live={live}>{(effects) => <CutOverEffects effects={effects} />}</Loaded>;
}
