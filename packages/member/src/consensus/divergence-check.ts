/**
 * Keeps members apart whose logs have diverged, and stops those that are left without a majority.
 *
 * Say A and B are put back to older disk images while C is down, and continue to accept writes. C
 * returns with the only copy of some acknowledged writes. By Raft's rules, C would overwrite its
 * data with a snapshot, or win an election and replace what A and B have written since.
 *
 * So members send each other their {@link TermHistory}: first on each connection, and whenever a
 * term is added, before the messages that depend on it. Each ignores the peers whose history
 * diverges from its own. A and B go on as if C were still down. C is left without a majority, and
 * stops.
 */
import { dirname } from "node:path";
import { readText, replaceFile } from "@quorate/platform";
import { type MemberId, RaftDivergedError, type Ready, voteResult } from "@quorate/raft";
import { FrameKind } from "../frame-kind.ts";
import type { MemberContext } from "../member-context.ts";
import type { MemberPart } from "../member-part.ts";
import { LastCopyError } from "./last-copy-error.ts";
import { acknowledgedStateBytes } from "./stale-data-check.ts";
import { TermHistory } from "./term-history.ts";

type Dependencies = Pick<
  MemberContext,
  "memberId" | "raft" | "storage" | "transport" | "logger" | "leadingTerm" | "onFatal"
>;

/** Keeps this member's term history, and compares it with those of its peers. */
export class DivergenceCheck implements MemberPart {
  /** Resolves when the history's file has been read; undefined if the log needs none. */
  readonly loading: Promise<void> | undefined;
  readonly #dependencies: Dependencies;
  readonly #path: string;
  readonly #peers = new Map<MemberId, TermHistory>();
  readonly #diverged = new Set<MemberId>();
  readonly #connected = new Set<MemberId>();
  /** Connected peers whose queue had no room for the history. */
  readonly #due = new Set<MemberId>();
  #own = new TermHistory();
  /** The file is being read or written. */
  #fileWork: Promise<void> | undefined;
  #isFileBehind = true;
  #hasStopped = false;

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
    const { snapshotDirectory, raftState } = dependencies.storage;
    const { compacted, entries } = raftState;
    const { commitIndex } = dependencies.raft.status().log;
    this.#path = `${dirname(snapshotDirectory)}/term-history`;
    if (compacted.index > 0) this.#own.addCommitted([compacted]);
    this.#own.addCommitted(entries.slice(0, commitIndex - compacted.index));
    this.#own.addAppended(entries);
    this.loading = compacted.index > 0 ? this.#useFile(this.#load()) : undefined;
  }

  /** Whether the file has every term, so that the log on disk may be compacted. */
  get isSaved(): boolean {
    return !this.#isFileBehind && this.#fileWork === undefined;
  }

  /** The peers whose history diverges from this member's. */
  get diverged(): ReadonlySet<bigint> {
    return this.#diverged;
  }

  /**
   * The encoded end of this member's history: enough to compare two logs that end in the same term.
   */
  get recentHistory(): string {
    return this.#own.encode(3);
  }

  /** Whether all frames and snapshots from a peer must be ignored. */
  // Hot: once for each frame.
  ignores(peer: MemberId): boolean {
    return this.#hasStopped || (this.#diverged.size > 0 && this.#diverged.has(peer));
  }

  /** Notes what consensus has done. Call it before the messages of `ready` are sent. */
  // Hot: once for each Ready.
  handleReady({ snapshot, entries, committedEntries }: Ready): void {
    if (snapshot !== undefined) {
      // The snapshot replaces our state with the leader's, so adopt the leader's history too.
      const { leader } = this.#dependencies.raft;
      this.#own = new TermHistory();
      this.#own.addCommitted([snapshot]);
      this.#own.prepend((leader && this.#peers.get(leader)) ?? new TermHistory());
    }
    const isSampled = this.#own.addAppended(entries);
    const isNewTerm = this.#own.addCommitted(committedEntries);
    if (!isSampled && !isNewTerm && snapshot === undefined) return;
    this.#isFileBehind = true;
    for (const peer of this.#connected) this.#send(peer);
    this.#compare();
  }

  /**
   * Receives the history of a peer. It replaces the last one, as the peer may have another disk
   * now.
   */
  handleHistory(from: MemberId, payload: Uint8Array): void {
    const history = TermHistory.decode(Buffer.from(payload).toString());
    if (history === undefined) return;
    this.#peers.set(from, history);
    if (!this.#diverges(history)) this.#diverged.delete(from);
    this.#compare();
  }

  /**
   * Stops this member if consensus threw `error` because a leader contradicts a committed entry.
   */
  stopsFor(leader: MemberId, error: unknown): boolean {
    if (error instanceof RaftDivergedError) this.#stop([leader]);
    return error instanceof RaftDivergedError;
  }

  handleConnected(peer: MemberId): void {
    this.#connected.add(peer);
    this.#send(peer);
  }

  handleDisconnected(peer: MemberId): void {
    this.#connected.delete(peer);
    this.#due.delete(peer);
  }

  tick(): void {
    for (const peer of this.#due) this.#send(peer);
    if (this.#isFileBehind && this.#fileWork === undefined) void this.#useFile(this.#save());
  }

  async close(): Promise<void> {
    this.#hasStopped = true;
    await this.#fileWork;
  }

  #send(peer: MemberId): void {
    // Earlier releases silently drop this kind of frame unless it has the size that they know.
    const payload = Buffer.from(this.#own.encode().padEnd(acknowledgedStateBytes + 1));
    const isSent = this.#dependencies.transport.send(peer, FrameKind.acknowledgedState, [payload]);
    if (isSent) this.#due.delete(peer);
    else this.#due.add(peer);
  }

  #diverges(history: TermHistory): boolean {
    if (this.#own.divergesFrom(history)) return true;
    // A reused term may have no entry with data to compare yet, but its leader has all of that
    // term's entries.
    const { leadingTerm, raft } = this.#dependencies;
    const term = leadingTerm();
    return term !== undefined && history.lastOf(term) > raft.status().log.lastIndex;
  }

  #compare(): void {
    const { logger, raft } = this.#dependencies;
    for (const [peer, history] of this.#peers) {
      if (this.#diverged.has(peer) || !this.#diverges(history)) continue;
      this.#diverged.add(peer);
      logger.error("ignoring a peer whose log has diverged; some disks have lost writes", {
        peer: peer.toString(16),
      });
    }
    if (this.#diverged.size === 0) return;
    const result = voteResult(raft.status().configuration, (id) => !this.#diverged.has(id));
    if (result === "lost") this.#stop([...this.#diverged]);
  }

  #stop(peers: readonly MemberId[]): void {
    if (this.#hasStopped) return;
    this.#hasStopped = true;
    this.#dependencies.onFatal(new LastCopyError(this.#dependencies.memberId, peers));
  }

  async #load(): Promise<void> {
    const text = await readText(this.#dependencies.storage.fileSystem, this.#path);
    if (text === undefined) return;
    const saved = TermHistory.decode(text);
    if (saved === undefined) throw new Error("it is damaged, or of a later release");
    this.#own.prepend(saved);
  }

  #save(): Promise<void> {
    this.#isFileBehind = false;
    return replaceFile(this.#dependencies.storage.fileSystem, this.#path, this.#own.encode());
  }

  /** A failure is only logged: without the file the history is shorter, but never wrong. */
  #useFile(work: Promise<void>): Promise<void> {
    this.#fileWork = work
      .catch((error: unknown) => {
        const fields = { path: this.#path, error: String(error) };
        this.#dependencies.logger.warn("cannot use the file of the term history", fields);
      })
      .finally(() => {
        this.#fileWork = undefined;
      });
    return this.#fileWork;
  }
}
