// A reporter for Node's test runner. It writes events as lines of JSON, between the tests' own
// output.
import { inspect } from "node:util";

/**
 * `file` is the position of a file among those of the process, or -1 if it is not known.
 *
 * @typedef {{ kind: "passed" | "skipped"; file: number; name: string; millis: number }
 *   | { kind: "failed"; file: number; name: string; error: string }
 *   | { kind: "note"; text: string }
 *   | { kind: "end"; file: number; seconds: number }} Event
 */

/** Precedes an event. */
export const marker = "\u001e";

let onStarted = () => {};
/**
 * Resolves when Node has loaded this reporter, which may be after the first tests. @type
 * {Promise<void>}
 */
export const started = new Promise((resolve) => (onStarted = resolve));

/** @param {Event} event */
export function lineOf(event) {
  return `${marker}${JSON.stringify(event)}\n`;
}

/** @param {AsyncIterable<import("node:test/reporters").TestEvent>} source */
async function* report(source) {
  onStarted();
  /** @type {string[]} */
  const ancestors = [];
  for await (const { type, data } of source) {
    if (type === "test:start") ancestors.splice(data.nesting, Infinity, data.name);
    if (type === "test:diagnostic") {
      const { message: text, nesting } = data;
      // Node reports an error after the end of its test only when the process ends.
      if (nesting === 0 && /^(Error|Warning): .*asynchronous activity/.test(text))
        yield lineOf({
          kind: "failed",
          file: -1,
          name: "an earlier test, after its end",
          error: text,
        });
      // A line of Node's own summary is a word and a number.
      else if (nesting > 0 || !/^\w+ [\d.]+$/.test(text)) yield lineOf({ kind: "note", text });
    }
    if (type !== "test:pass" && type !== "test:fail") continue;
    const [suite, ...names] = [...ancestors.slice(0, data.nesting), data.name];
    const file = Number(suite.slice(1));
    const name = names.join(" > ") || "a hook of the file";
    if (type === "test:fail") {
      const { error } = data.details;
      if (Reflect.get(error, "failureType") === "subtestsFailed") continue;
      const cause = error.cause ?? error;
      const text = typeof cause === "string" ? cause : inspect(cause);
      yield lineOf({ kind: "failed", file, name, error: text });
    } else if (data.nesting > 0 && (data.details.type !== "suite" || data.skip !== undefined)) {
      const kind = data.skip === undefined ? "passed" : "skipped";
      const reason = typeof data.skip === "string" ? `: ${data.skip}` : "";
      yield lineOf({ kind, file, name: name + reason, millis: data.details.duration_ms });
    }
  }
}

// oxlint-disable-next-line import/no-default-export -- Node loads a reporter by its default export.
export default report;
