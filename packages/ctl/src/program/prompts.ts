/** Questions on the terminal. */
import { createInterface } from "node:readline/promises";
import { Writable } from "node:stream";
import { escapeControls } from "@quorate/platform";
import { Failure } from "./failure.ts";

/** Asks a question, and returns the line that is typed. */
export async function ask(question: string): Promise<string> {
  process.stderr.write(escapeControls(question));
  // The terminal itself edits the line, so Ctrl-C stays a signal, and Ctrl-D ends the input.
  const lines = createInterface({ input: process.stdin, terminal: false });
  try {
    for await (const line of lines) return line;
    return "";
  } finally {
    lines.close();
  }
}

/** Asks a question without showing the answer. */
export async function askSecret(question: string, signal: AbortSignal): Promise<string> {
  if (!process.stdin.isTTY) {
    throw new Failure(
      "badArguments",
      "Cannot log in: no password was given, expected QUORATECTL_PASSWORD or --password-file",
    );
  }
  process.stderr.write(escapeControls(question));
  const nowhere = new Writable({ write: (_chunk, _encoding, done) => done() });
  const terminal = createInterface({ input: process.stdin, output: nowhere, terminal: true });
  try {
    return await terminal.question("", { signal });
  } finally {
    terminal.close();
    process.stderr.write("\n");
  }
}
