/**
 * Limits the processor time of processes by stopping them, as the limit of a container does. Linux
 * only.
 */
import { readdirSync, readFileSync } from "node:fs";

const lookMillis = 5;
/** Unused time is saved for at most this long. */
const savedMillis = 300;

/** The processor time that the living threads of a process have used. */
export function usedMillis(pid: number): number {
  const nanosOf = (thread: string): number => {
    try {
      return Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "utf8"), 10);
    } catch {
      // It has just ended.
      return 0;
    }
  };
  return readdirSync(`/proc/${pid}/task`).reduce((sum, thread) => sum + nanosOf(thread), 0) / 1e6;
}

/** Gives a process of this test so much of a core, until the result is disposed of. */
export function throttle(pid: number, cores: number): Disposable {
  let creditMillis = 0;
  let before = usedMillis(pid);
  let lookedMillis = performance.now();
  const look = (): void => {
    const used = usedMillis(pid);
    const nowMillis = performance.now();
    const earned = creditMillis + cores * (nowMillis - lookedMillis);
    const leftMillis = Math.min(earned - Math.max(0, used - before), cores * savedMillis);
    if (leftMillis < 0 !== creditMillis < 0)
      process.kill(pid, leftMillis < 0 ? "SIGSTOP" : "SIGCONT");
    creditMillis = leftMillis;
    before = used;
    lookedMillis = nowMillis;
  };
  const timer = setInterval(look, lookMillis);
  return {
    [Symbol.dispose]: () => {
      clearInterval(timer);
      process.kill(pid, "SIGCONT");
    },
  };
}
