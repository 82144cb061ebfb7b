import type { Entry, MemberId } from "@quorate/raft";
import type { SimFileSystem } from "../../support/sim/index.ts";
import { readWrite } from "../checkers/durability-records.ts";
import type { ObservedProcess, WorldObserver } from "./observer.ts";
import type { Story } from "./story.ts";
import { wordsOf, wordsOfEntry, wordsOfFrame } from "./story-words.ts";

/** Writes into the story what is too much to be told always; for replays alone. */
export class StoryObserver implements WorldObserver {
  readonly #story: Story;

  constructor(story: Story) {
    this.#story = story;
  }

  /** What is written to the log, what of it a sync has made safe, and what a crash has lost. */
  machineAdded(memberId: MemberId, files: SimFileSystem): void {
    const tell = (what: string): void => this.#tell(memberId, what);
    let unsafe: { path: string; position: number; bytes: Uint8Array; what: string }[] = [];
    const settle = (how: string): void => {
      const isSafe = ({ path, position, bytes }: (typeof unsafe)[number]): boolean =>
        files.isDurable(path, position, bytes);
      const safe = unsafe.filter(isSafe).map(({ what }) => what);
      unsafe = unsafe.filter((write) => !isSafe(write));
      const rest = unsafe.map(({ what }) => what).join(", ");
      tell(`${how}; safe now: ${safe.join(", ")}${rest === "" ? "" : `; NOT SAFE: ${rest}`}`);
    };
    files.addObserver({
      written: (path, position, bytes) => {
        const content = path.includes("/wal/") && readWrite(path, position, bytes)?.content;
        if (!content || content.kind === "sync-mark") return;
        const what = content.kind === "append" ? wordsOf(content.append) : content.kind;
        unsafe.push({ path, position, bytes, what });
        tell(`writes ${what} to ${path} at ${position}`);
      },
      synced: (path) => {
        if (path.includes("/wal/")) settle(`syncs ${path}`);
      },
      directorySynced: (path) => settle(`syncs the names in ${path}`),
      renamed: (from, to) => {
        for (const write of unsafe) if (write.path === from) write.path = to;
        tell(`renames ${from} to ${to}`);
      },
      deceived: (how, path) => tell(`is deceived by its disk: ${how} of ${path}`),
      crashed: () => {
        settle("loses its power");
        unsafe = [];
      },
    });
  }

  started(process: ObservedProcess): void {
    const { term, votedFor, log } = process.status();
    this.#tell(process.memberId, `takes part ${wordsOf({ term, votedFor, log })}`);
  }

  frameLeaves({ memberId }: ObservedProcess, to: MemberId, kind: number, bytes: Uint8Array): void {
    const words = wordsOfFrame(kind, bytes);
    if (words !== undefined) this.#tell(memberId, `-> ${to} ${words}`);
  }

  applied({ memberId, state }: ObservedProcess, entry: Entry): void {
    const at = `applies ${entry.index} of term ${entry.term}`;
    this.#tell(memberId, `${at}, revision ${state.store.currentRevision}: ${wordsOfEntry(entry)}`);
  }

  restored(process: ObservedProcess): void {
    const { appliedIndex } = process.status().log;
    this.#tell(process.memberId, `has taken a snapshot, applied ${appliedIndex}`);
  }

  readServed({ memberId, state }: ObservedProcess, floorIndex: number): void {
    const asked = `applied when it was asked: ${floorIndex}`;
    this.#tell(memberId, `serves a read at ${state.appliedIndex}; ${asked}`);
  }

  softStateChanged(process: ObservedProcess): void {
    const { role, term, leader } = process.status();
    this.#tell(process.memberId, `is ${role} in term ${term}, leader ${leader ?? "unknown"}`);
  }

  #tell(memberId: MemberId, what: string): void {
    this.#story.detail(this.#story.named(String(memberId)), what);
  }
}
