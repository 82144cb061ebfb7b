import { spawn, type ChildProcess } from "node:child_process";
import { builtFile } from "@quorate/platform";
import type { ClusterLayout, HostCommand, HostResponse } from "./host-protocol.ts";

/** Longer than any start or stop, also on a busy machine. */
const timeoutMillis = 60_000;
const keptErrorCharacters = 4_000;

/**
 * The process of `host-main.ts`, as the test sees it. It does not keep the test's process alive.
 */
export class Host {
  readonly #child: ChildProcess;
  readonly #pending = new Map<number, (response: HostResponse) => void>();
  readonly #ended: Promise<void>;
  #lastId = 0;
  #errorOutput = "";
  #failure: string | undefined;

  constructor() {
    const child = spawn(process.execPath, [builtFile("test-cluster-host.js")], {
      // In a process group of its own, it survives a kill of the test's group and can clean up.
      detached: true,
      windowsHide: true,
      stdio: ["ignore", "ignore", "pipe", "ipc"],
      // The test's loaders and debugger are not meant for it.
      env: { ...process.env, NODE_OPTIONS: "" },
    });
    this.#child = child;
    child.on("message", (response: HostResponse) => this.#pending.get(response.id)?.(response));
    child.stderr?.setEncoding("utf8").on("data", (text: string) => {
      this.#errorOutput = (this.#errorOutput + text).slice(-keptErrorCharacters);
    });
    this.#ended = new Promise((resolve) => {
      const end = (cause: unknown): void => {
        this.#failure ??= `the process of the cluster ended: ${this.#errorOutput || String(cause)}`;
        for (const [id, settle] of this.#pending) settle({ id, error: this.#failure });
        resolve();
      };
      child.on("error", end);
      // Node emits no "close" after the parent has disconnected.
      const drained = new Promise((done) => child.stderr?.once("close", done));
      child.once("exit", (code, signal) => void drained.then(() => end(signal ?? code)));
    });
    for (const handle of [child, child.channel, child.stderr as { unref?(): void } | null])
      handle?.unref?.();
  }

  /** @param doing - For the message of an error: "start member m0". */
  request(doing: string, command: HostCommand): Promise<ClusterLayout> {
    const id = (this.#lastId += 1);
    return new Promise((resolve, reject) => {
      const settle = (response: HostResponse): void => {
        clearTimeout(timer);
        this.#pending.delete(id);
        if ("layout" in response) resolve(response.layout);
        else reject(new Error(`Cannot ${doing}: ${response.error}`));
      };
      const timer = setTimeout(settle, timeoutMillis, {
        id,
        error: `timed out after ${timeoutMillis / 1000} s`,
      });
      this.#pending.set(id, settle);
      // If the message cannot be sent, the process has ended, and that settles the request.
      if (this.#failure === undefined) this.#child.send({ ...command, id }, () => undefined);
      else settle({ id, error: this.#failure });
    });
  }

  /** Ends the process and waits for it. Idempotent. */
  async close(): Promise<void> {
    this.#failure ??= "the cluster is closed";
    if (this.#child.connected) this.#child.disconnect();
    const timer = setTimeout(() => this.#child.kill("SIGKILL"), timeoutMillis);
    await this.#ended;
    clearTimeout(timer);
  }
}
