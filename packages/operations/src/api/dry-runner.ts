/**
 * Runs dry runs in a child process. The caller chooses the rules, the series and the dashboards,
 * and so the cost. In the server's own process that could stall ingestion or exhaust its heap; a
 * child has a low priority, a heap limit and a deadline, and can fail alone.
 */
import { fork } from "node:child_process";
import { builtFile } from "@quorate/platform";
import { constants, setPriority } from "node:os";
import { type Call, HttpError, readBody } from "@quorate/http";
import type { PlanOptions } from "@quorate/planner";
import type { RuleStore } from "@quorate/rule-store";
import type { DryRunRequest, DryRunResult } from "../advice/dry-run.ts";
import { ApiError, type ErrorBody } from "./errors.ts";

/** The limits of one dry run. */
export const dryRunLimits = {
  bodyMebibytes: 8,
  heapMebibytes: 256,
  seconds: 60,
  ids: 1_000,
} as const;

/** The message to the child process. The child parses the body, because parsing takes time too. */
export interface DryRunJob extends Pick<DryRunRequest, "stored" | "validation" | "nowMillis"> {
  readonly namespace: string;
  readonly body: Uint8Array;
  /** The aggregator's settings, if the server knows them. */
  readonly settings: PlanOptions | undefined;
}

/** The message from the child process. */
export type DryRunReply =
  | { readonly result: DryRunResult }
  | { readonly status: number; readonly error: ErrorBody }
  /** The stack of a bug, for the server's log. */
  | { readonly crash: string };

/** Runs one dry run at a time. */
export class DryRunner {
  readonly #settings: PlanOptions | undefined;
  #isBusy = false;

  constructor(settings: PlanOptions | undefined) {
    // Only these fields go to the child: a program's options may hold passwords.
    this.#settings = settings && {
      passesOriginals: settings.passesOriginals,
      latenessMillis: settings.latenessMillis,
      storagePolicies: settings.storagePolicies,
    };
  }

  /**
   * @param prepare - Reads the stored rules, with the caller's rights.
   * @throws {@link HttpError} 429 while another dry run is running, 413 past a limit, 400 for a
   *   wrong body.
   */
  async run(
    {
      request,
      response,
      namespace,
      store,
    }: Call & { readonly namespace: string; readonly store: RuleStore },
    prepare: () => Promise<DryRunJob["stored"]>,
  ): Promise<DryRunResult> {
    const callerLeft = new AbortController();
    response.once("close", () => callerLeft.abort());
    // The body is read first, so that a slow upload does not keep others waiting.
    const body = await readBody(request, dryRunLimits.bodyMebibytes * 2 ** 20);
    if (this.#isBusy) {
      response.setHeader("Retry-After", "1");
      throw new HttpError(
        429,
        "Another dry run is running on this server: try again when it has ended",
      );
    }
    this.#isBusy = true;
    try {
      const stored = await prepare();
      const nowMillis = store.client.runtime.clock.wallMillis();
      const job = {
        namespace,
        body,
        stored,
        validation: store.validation,
        settings: this.#settings,
        nowMillis,
      };
      const reply = await runChild(job, callerLeft.signal);
      if ("crash" in reply) throw new Error(reply.crash);
      if ("error" in reply) throw new ApiError(reply.status, reply.error);
      return reply.result;
    } finally {
      this.#isBusy = false;
    }
  }
}

async function runChild(job: DryRunJob, signal: AbortSignal): Promise<DryRunReply> {
  const { heapMebibytes, seconds } = dryRunLimits;
  signal.throwIfAborted();
  const child = fork(builtFile("dry-run.js"), {
    execArgv: [`--max-old-space-size=${heapMebibytes}`],
    // The server's environment may hold passwords, and NODE_OPTIONS that are meant for the server.
    env: {},
    stdio: ["ignore", "ignore", "ignore", "ipc"],
    serialization: "advanced",
    signal,
    timeout: seconds * 1_000,
    killSignal: "SIGKILL",
  });
  return await new Promise((resolve, reject) => {
    child.on("error", reject).once("message", (reply: DryRunReply) => {
      resolve(reply);
      child.kill("SIGKILL");
    });
    child.once("close", (code) => {
      // V8 aborts when the heap is full, and the deadline kills: neither leaves an exit code.
      if (code !== null) return reject(new Error(`The dry run ended with code ${code}`));
      const limit = child.killed ? `${seconds} s` : `${heapMebibytes} MiB of memory`;
      const remedy = 'send fewer series or expressions, or use "quoratectl rules dry-run"';
      reject(new HttpError(413, `The dry run needs more than ${limit}: ${remedy}`));
    });
    child.once("spawn", () => {
      lowerPriority(child.pid);
      child.send(job);
    });
  });
}

function lowerPriority(pid: number | undefined): void {
  try {
    if (pid !== undefined) setPriority(pid, constants.priority.PRIORITY_BELOW_NORMAL);
  } catch {
    // Some sandboxes forbid it. The child then competes with the server as an equal.
  }
}
