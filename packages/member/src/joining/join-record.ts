/**
 * The file `joining` in a data directory holds the identity of a member that has no log yet. Others
 * may already count on that id, so it must survive a restart. The file is removed before the member
 * takes part in consensus: an id that has voted must never return without its log.
 */
import { dirname } from "node:path";
import { type FileSystem, parseFields, replaceFile, toFields } from "@quorate/platform";
import type { InitialCluster } from "@quorate/state-machine";
import { writeGeneration } from "../recovery/generation-file.ts";

/** An id, or the whole identity once the cluster is known. */
export type JoinState =
  | { readonly memberId: bigint; readonly clusterId?: undefined }
  | {
      readonly memberId: bigint;
      readonly clusterId: bigint;
      readonly initialCluster: InitialCluster | undefined;
    };

/** Reads and writes the file `joining` of one data directory. */
export class JoinRecord {
  readonly #files: FileSystem;
  readonly #path: string;

  constructor(files: FileSystem, dataDirectory: string) {
    this.#files = files;
    this.#path = `${dataDirectory}/joining`;
  }

  /** Returns undefined if there is no file. @throws Error if the file is damaged. */
  async read(): Promise<JoinState | undefined> {
    const stat = await this.#files.stat(this.#path);
    if (stat === undefined) return undefined;
    const bytes = new Uint8Array(stat.sizeBytes);
    const file = await this.#files.open(this.#path, "read");
    await file.read(bytes, 0).finally(() => file.close());
    try {
      return decode(bytes);
    } catch (cause) {
      throw new Error(`Cannot read "${this.#path}": it is damaged; remove it`, { cause });
    }
  }

  /** Replaces the file, durably and in one step. */
  async write(state: JoinState): Promise<void> {
    const text = JSON.stringify(state, (_, value: unknown) =>
      typeof value === "bigint" ? `0x${value.toString(16)}` : value,
    );
    await replaceFile(this.#files, this.#path, text);
  }

  /** Records the generation of the cluster that the member joins. */
  async writeGeneration(generation: number): Promise<void> {
    if (generation === 0) return;
    await writeGeneration(this.#files, dirname(this.#path), { generation, isUnstarted: false });
  }

  /** Removes the file durably, if there is one. */
  async remove(): Promise<void> {
    if ((await this.#files.stat(this.#path)) === undefined) return;
    await this.#files.remove(this.#path);
    await this.#files.syncDirectory(dirname(this.#path));
  }
}

function decode(bytes: Uint8Array): JoinState {
  const fields = parseFields(bytes);
  const memberId = toId(fields["memberId"]);
  if (fields["clusterId"] === undefined) return { memberId };
  const clusterId = toId(fields["clusterId"]);
  const { members: listed } = toFields(fields["initialCluster"]);
  if (!Array.isArray(listed)) return { memberId, clusterId, initialCluster: undefined };
  const members = listed.map(toFields).map(({ id, peerUrls }) => {
    if (!Array.isArray(peerUrls)) throw new TypeError("expected a list of peer URLs");
    return { id: toId(id), name: "", peerUrls: peerUrls.map(String) };
  });
  return { memberId, clusterId, initialCluster: { clusterId, members } };
}

function toId(value: unknown): bigint {
  return BigInt(String(value));
}
