/** What Ctrl-C does: it ends the process at once, unless a command has to clean up first. */
import { addAbortListener, getEventListeners } from "node:events";
import { handleSignals } from "@quorate/program";
import { exitCodes } from "./failure.ts";

/** npx passes on the Ctrl-C that the terminal has sent too. Within this time, they count as one. */
export const echoMillis = 1_000;

/** Returns a signal that aborts at the first Ctrl-C, if it has a listener. Any other one exits. */
export function listenForInterruption(): AbortSignal {
  const interruption = new AbortController();
  let firstMillis: number | undefined;
  handleSignals({
    stop: (signal) => {
      // A command that forwards signals to a child program has its own listener, and handles them
      // itself.
      if (process.listenerCount(signal) > 1) return;
      if (firstMillis !== undefined && performance.now() - firstMillis <= echoMillis) return;
      const isHandled = getEventListeners(interruption.signal, "abort").length > 0;
      if (firstMillis !== undefined || !isHandled) process.exit(exitCodes.interrupted);
      firstMillis = performance.now();
      interruption.abort();
    },
  });
  return interruption.signal;
}

/**
 * Lets Ctrl-C abort the signal and wait for the command, until the result is disposed of. Passing
 * the signal on is not enough: neither `AbortSignal.any` nor `throwIfAborted` adds a listener.
 */
export function cleanUpAtInterruption(signal: AbortSignal): Disposable {
  return addAbortListener(signal, () => undefined);
}
