import assert from "node:assert/strict";
import { type HostOptions, type Outcome, quoratectl } from "./host.ts";

/** A command line: its words, or a text in which spaces separate them. */
type Line = string | readonly string[];

/** Runs command lines at one store. */
export interface AtStore {
  readonly run: (line: Line, options?: HostOptions) => Promise<Outcome>;
  /** Runs a command line that must succeed, and returns its standard output. */
  readonly ok: (line: Line, options?: HostOptions) => Promise<string>;
}

export function atStore(endpoints: () => string): AtStore {
  const run: AtStore["run"] = (line, options = {}) => {
    const environment = {
      PATH: process.env["PATH"] ?? "",
      ETCDCTL_ENDPOINTS: endpoints(),
      // The machine may be busy.
      ETCDCTL_COMMAND_TIMEOUT: "2m",
    };
    return quoratectl(typeof line === "string" ? line.split(" ") : line, {
      environment,
      ...options,
    });
  };
  const ok: AtStore["ok"] = async (line, options) => {
    const { code, stdout, stderr } = await run(line, options);
    assert.equal(code, 0, `${line}: ${stderr}`);
    return stdout;
  };
  return { run, ok };
}
