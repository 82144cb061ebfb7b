/**
 * What Consul's keys and sessions do if requests come one after another. Sessions have no lock
 * delay.
 */
import { type Model, partitionBy } from "../../support/linearizability/index.ts";

/** A request. Sessions exist from the beginning, and belong to one key. */
export interface ConsulInput {
  readonly verb: "get" | "set" | "cas" | "acquire" | "release" | "check-session" | "destroy";
  readonly key: string;
  readonly value: string;
  readonly session: string;
  /** The value that had the index that a `cas` names. No value of that key is written twice. */
  readonly expected: string;
}

interface State {
  readonly value: string;
  readonly holder: string;
  readonly ended: readonly string[];
}

/** An output is `true`, `false`, `invalid session`, or for `get` the value and the holder. */
export const consulModel: Model<State, ConsulInput, string> = {
  initial: { value: "", holder: "", ended: [] },
  step: (state, input, output) => {
    const [next, expected] = play(state, input);
    return output === undefined || output === expected ? next : undefined;
  },
  stateKey: (state) => JSON.stringify(state),
  partition: (history) => partitionBy(history, ({ key }) => key),
  describe: (input, output) => `${Object.values(input).join(" ").trim()}: ${output ?? "unknown"}`,
};

function play(state: State, { verb, value, session, expected }: ConsulInput): [State, string] {
  const { holder, ended } = state;
  const writeIf = (isAllowed: boolean, next: string): [State, string] => [
    isAllowed ? { ended, value, holder: next } : state,
    String(isAllowed),
  ];
  switch (verb) {
    case "get":
      return [state, `${state.value} ${holder}`];
    case "set":
      return writeIf(true, holder);
    case "cas":
      return writeIf(state.value === expected, holder);
    case "acquire":
      if (ended.includes(session)) return [state, "invalid session"];
      return writeIf(holder === "" || holder === session, session);
    case "release":
      return writeIf(holder === session, "");
    case "check-session":
      return [state, String(holder === session)];
    case "destroy": {
      const all = [...new Set([...ended, session])].sort();
      return [{ ended: all, value: state.value, holder: holder === session ? "" : holder }, "true"];
    }
  }
}
