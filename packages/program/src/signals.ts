/** What signals mean to each of Quorate's programs. */
import { isatty } from "node:tty";

/** What a program does at signals. */
export interface SignalListener {
  /** Called at each SIGINT and SIGTERM, and at the SIGHUP of a terminal that has been closed. */
  readonly stop: (signal: NodeJS.Signals) => void;
  /** Called at any other SIGHUP, which operators send to reload Consul, Prometheus or vmagent. */
  readonly reload?: () => void;
}

/**
 * Listens for the rest of the process's life. Call it before anything that may wait: as pid 1, a
 * process does not receive signals without a listener.
 */
export function handleSignals({ stop, reload }: SignalListener): void {
  process.on("SIGINT", stop);
  process.on("SIGTERM", stop);
  // A descriptor is no terminal any more once its terminal has been closed. "nohup" leaves none.
  const terminals = [0, 1, 2].filter((descriptor) => isatty(descriptor));
  process.on("SIGHUP", (signal) => {
    if (terminals.every((descriptor) => isatty(descriptor))) reload?.();
    else stop(signal);
  });
  // Programs in Go ignore both. Node would open a debugger at one, and exit at the other.
  for (const signal of ["SIGUSR1", "SIGUSR2"] as const) process.on(signal, () => undefined);
}
