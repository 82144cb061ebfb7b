import { readFileSync } from "node:fs";

/**
 * Whether this process is the command of a container, or was started by it. Those are in the session
 * of process 1, which the services of a host's init system are not.
 */
export function isContainerCommand(): boolean {
  try {
    return /^NSsid:.*\t1$/m.test(readFileSync("/proc/self/status", "latin1"));
  } catch {
    return false;
  }
}
