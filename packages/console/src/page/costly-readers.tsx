/** The readers that cost the most saving, and those that an operator has set aside. */
import type { VNode } from "preact";
import type { AdviceView, Price, ReadersView } from "../api.ts";
import { savingText } from "./format.ts";
import { Ago, Card, DialogButton, Table } from "./parts.tsx";
import { post } from "./requests.ts";

/** What the cards need to change the stored readers. */
export interface Changing {
  readonly mayChange: boolean;
  onChange(): void;
}

export function CostlyReaders(
  props: Changing & Pick<AdviceView, "costlyReaders"> & { price: Price | undefined },
): VNode | null {
  const { costlyReaders, price, mayChange, onChange } = props;
  if (costlyReaders.length === 0) return null;
  return (
    <Card
      title="The readers that cost the most"
      aside={<span class="quiet">A series is saved only if no reader needs it</span>}
    >
      <Table
        label="Costly readers"
        stacks
        columns={["Reader", ">Needs", ...(mayChange ? ["Action"] : [])]}
      >
        {costlyReaders.map(({ name, place, series, metrics }) => (
          <tr key={name}>
            <td class="wide">
              {name}
              <div class="quiet">
                {place} reads {metrics[0]}
                {metrics.length > 1 && ` and ${metrics.length - 1} more`}
              </div>
            </td>
            <td class="number">{savingText(series, price)}</td>
            {mayChange && (
              <td class="bare last">
                <DialogButton
                  title="Set this reader aside?"
                  verb="Set aside"
                  label={`Set aside ${name}`}
                  onConfirm={(field) =>
                    post("rules/set-aside", { name, reason: field("reason") }).then(onChange)
                  }
                >
                  <p class="prose">
                    Rules may then break {name}, until somebody lets it count again.
                  </p>
                  <label>
                    Why does it not matter?
                    <input name="reason" required maxLength={1_000} />
                  </label>
                </DialogButton>
              </td>
            )}
          </tr>
        ))}
      </Table>
    </Card>
  );
}

export function SetAsideReaders({
  setAside,
  mayChange,
  onChange,
}: Changing & Pick<ReadersView, "setAside">): VNode | null {
  if (setAside.length === 0) return null;
  return (
    <Card title="Readers that are set aside">
      <Table
        label="Readers that are set aside"
        stacks
        columns={["Reader", "Reason", "By", ...(mayChange ? ["Action"] : [])]}
      >
        {setAside.map(({ name, reason, author, atMillis }) => (
          <tr key={name}>
            <td class="wide">{name}</td>
            <td class="wide">{reason}</td>
            <td>
              {author}, <Ago millis={atMillis} />
            </td>
            {mayChange && (
              <td class="bare last">
                <DialogButton
                  title="Let this reader count again?"
                  verb="Count again"
                  label={`Count again ${name}`}
                  onConfirm={() => post("rules/set-aside", { name, reason: null }).then(onChange)}
                >
                  <p class="prose">Rules are then checked against {name} again.</p>
                </DialogButton>
              </td>
            )}
          </tr>
        ))}
      </Table>
    </Card>
  );
}
