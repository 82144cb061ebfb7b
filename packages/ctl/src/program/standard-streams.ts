/** Standard output and standard error, which lose nothing in silence. */
import { errorMonitor } from "node:events";
import { writeFileSync } from "node:fs";
import { Socket } from "node:net";
import { systemReason } from "@quorate/platform";
import { exitCodes } from "./failure.ts";
import type { TextSink } from "./output.ts";

type StandardStream = typeof process.stdout | typeof process.stderr;

/** Makes a stream whose failure ends the process, and never with the exit code 0. */
export function guardStream(stream: StandardStream): TextSink {
  // A command that must not be cut short removes the other listener, but not this one.
  stream.on(errorMonitor, ({ code }: NodeJS.ErrnoException) => {
    if (code !== "EPIPE")
      process.once("exit", (exitCode) => (process.exitCode = exitCode || exitCodes.io));
  });
  stream.on("error", ({ code }: NodeJS.ErrnoException) => {
    if (code === "EPIPE") {
      // The reader of the pipe, such as "head", has exited. That is no error, but a command that
      // fails right after its report keeps its exit code.
      if (stream === process.stdout) setImmediate(() => process.exit());
      return;
    }
    if (stream === process.stdout)
      process.stderr.write(`Cannot write the output: ${systemReason(String(code))}\n`);
    process.exit(exitCodes.io);
  });
  if (isPipeOrTerminal(stream)) return stream;
  // Node's stream for a file writes once, and drops the rest if the disk has room for only a part.
  return {
    write: (data) => {
      try {
        writeFileSync(stream.fd, data);
      } catch (error) {
        stream.emit("error", error);
      }
    },
  };
}

function isPipeOrTerminal(stream: object): boolean {
  return stream instanceof Socket;
}
