/**
 * The log of who wrote or deleted which key, changed users or roles, or took a backup
 * (`--audit-log`).
 *
 * Raft's log has the user of each request and the member that received it, so a member logs the
 * changes of the whole cluster as it applies them. The client's address is not in Raft's log. Only
 * the member that received the request knows it, and remembers it beside the proposal.
 */
import type { RpcCall } from "@quorate/grpc";
import type { MemberProposal } from "@quorate/member";
import { type Clock, systemReason } from "@quorate/platform";
import type {
  AuthChange,
  KeyChangeListener,
  RequestOrigin,
  StateMachine,
} from "@quorate/state-machine";
import { browserOf } from "../console-process.ts";
import type { NodeRuntime } from "../node/node-runtime.ts";
import { AuditFile } from "./audit-file.ts";
import type { Action, Author } from "./audit-lines.ts";
import { AuditQueue } from "./audit-queue.ts";
import { actionOf } from "./auth-actions.ts";

/** The file of `--audit-log` cannot be opened. */
class AuditLogError extends Error {
  override readonly name = "AuditLogError";
  readonly code = "audit-log";
}

/** Turns the changes that a member applies into records of the audit log. */
export class AuditLog implements KeyChangeListener {
  readonly #queue: AuditQueue;
  readonly #state: StateMachine;
  readonly #clock: Clock;
  readonly #callers = new WeakMap<object, Omit<Author, "user" | "member">>();

  private constructor(queue: AuditQueue, state: StateMachine, clock: Clock) {
    this.#queue = queue;
    this.#state = state;
    this.#clock = clock;
  }

  /**
   * Opens the file, if there is a path, and logs all that is applied from now on.
   * @throws AuditLogError
   */
  static async open(
    path: string | undefined,
    state: StateMachine,
    runtime: NodeRuntime,
  ): Promise<AuditLog | undefined> {
    if (path === undefined) return undefined;
    const file = new AuditFile(path);
    await file.open().catch(async (cause: NodeJS.ErrnoException) => {
      await file.close();
      throw new AuditLogError(
        `Cannot write the audit log to "${path}": ${systemReason(String(cause.code))}; ` +
          "expected for --audit-log a file in a directory that exists and can be written",
        { cause },
      );
    });
    const droppedLines = runtime.metrics.instruments.quorate_audit_log_lines_dropped_total;
    const queue = new AuditQueue({ ...runtime, file, droppedLines });
    const log = new AuditLog(queue, state, runtime.clock);
    state.onKeyChanges(log);
    return log;
  }

  /** Remembers where a proposal comes from. Its client may be gone when it is applied. */
  noteCaller(proposal: MemberProposal, call: RpcCall): void {
    this.#callers.set(proposal, callerOf(call));
  }

  /** Logs that this member begins to send a backup. The other members do not learn of it. */
  noteBackup(call: RpcCall, user: string | undefined, memberId: bigint): void {
    this.#queue.add({
      atMillis: this.#clock.wallMillis(),
      author: { user, member: this.#nameOf(memberId), ...callerOf(call) },
      isCatchingUp: false,
      changes: [{ operation: "backup", revision: this.#state.store.currentRevision }],
    });
  }

  changedAuth(change: AuthChange, origin: RequestOrigin): void {
    const action = actionOf(change);
    const revision = this.#state.store.currentRevision;
    if (action !== undefined) this.changed([{ ...action, revision }], origin);
  }

  changed(changes: readonly Action[], { request, memberId, isCatchingUp }: RequestOrigin): void {
    const author = {
      user: request.kind === "as-user" ? request.message.user : undefined,
      member: this.#nameOf(memberId),
      ...this.#callers.get(request),
    };
    this.#queue.add({ atMillis: this.#clock.wallMillis(), author, isCatchingUp, changes });
  }

  skipped({ first, last }: { readonly first: number; readonly last: number }): void {
    const atMillis = this.#clock.wallMillis();
    this.#queue.addGap({ atMillis, reason: "snapshot", firstRevision: first, lastRevision: last });
  }

  /** Call it once nothing is applied any more. It takes two seconds at most. */
  close(): Promise<void> {
    return this.#queue.close();
  }

  #nameOf(memberId: bigint): string {
    return this.#state.members.get(memberId)?.name || memberId.toString(16);
  }
}

function callerOf(call: RpcCall): Omit<Author, "user" | "member"> {
  const browser = browserOf(call);
  const client = browser ?? call.peer;
  return {
    client: client === "unknown" ? undefined : client,
    certificate: call.peerCommonName,
    isConsole: browser !== undefined,
  };
}
