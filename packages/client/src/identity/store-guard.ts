import { dirname } from "node:path";
import { type RefusedProgram, services } from "@quorate/api";
import {
  codeOf,
  type FileSystem,
  messageOf,
  parseFields,
  readText,
  replaceFile,
  sleep,
} from "@quorate/platform";

import { toError } from "../calls/classify-error.ts";
import type { Client } from "../client.ts";
import { type ClusterChoice, idOf, type StoreJudge } from "./cluster-choice.ts";
import { isOtherCluster, type StoreState } from "./known-store.ts";
import type { Probe } from "./probe.ts";
import { RefusalAnnouncer } from "./refusal-announcer.ts";
import { statusCode } from "../calls/status-code.ts";
import { readHistory } from "./store-history.ts";

/** What a {@link StoreGuard} guards. */
export interface StoreGuardOptions {
  /** Where the store is remembered. @default only in memory */
  readonly kept?: { readonly files: FileSystem; readonly directory: string } | undefined;
  /**
   * The name under which the doctor shows that the program refuses the store.
   * @default it is not shown
   */
  readonly own?: Omit<RefusedProgram, "reason">;
}

const guards = new WeakMap<Client, StoreGuard>();

const acceptAdvice = 'To accept the store as it is, run "quoratectl recover --accept"';
const pollMillis = 5_000;
const pollsPerSurvey = 6;
/**
 * Only one survey in this many opens new connections, since handshakes are a large fleet's main
 * cost to members.
 */
const surveysPerHandshake = 20;
/**
 * The saved revision may lag this far, since it only has to distinguish a wiped store from the
 * known one.
 */
const maxUnsavedRevisions = 1_000_000;

/**
 * Once a program has seen users in its store, keeps it from using a store that has lost them, or
 * whose history was reset or rolled back without an operator's approval. All calls of the client
 * and of its derived clients then fail as in an outage, so the program keeps its state and admits
 * nobody new. etcd reports no history, so only its users are checked.
 */
export class StoreGuard implements StoreJudge {
  readonly recalled: Promise<void>;
  /**
   * The revision at which the program last saw its parts of the catalog change. After a restart, it
   * takes no older rows from a member without a quorum.
   */
  catalogRevision = 0;
  readonly #client: Client;
  readonly #choice: ClusterChoice;
  readonly #options: StoreGuardOptions;
  readonly #path: string | undefined;
  readonly #closed = new AbortController();
  #hadUsers = false;
  #askedMillis = -Infinity;
  /** When an operator last accepted each cluster that may be used. */
  readonly #vouchedMillis = new Map<bigint, number>();
  /** The cluster that an operator has accepted without users. */
  #openClusterId: bigint | undefined;
  #saved = { clusterId: 0n, revision: 0, hadUsers: false, vouchedMillis: 0, catalogRevision: 0 };
  #saving: Promise<void> = Promise.resolve();

  /** Create the guard before the client's first call. */
  constructor(client: Client, options: StoreGuardOptions = {}) {
    this.#client = client;
    this.#choice = client.clusterChoice;
    this.#options = options;
    this.#path = options.kept && `${options.kept.directory}/known-store.json`;
    this.#choice.judge = this;
    guards.set(client, this);
    this.recalled = this.#recall();
  }

  /** Why the store is not trusted, and what to do; undefined if it is. */
  get problem(): string | undefined {
    return this.#choice.problem;
  }

  /** 1 or 0 for each value of the label `kind` of a program's metric. */
  get conflicts(): readonly (readonly [kind: "untrusted" | "split", value: number])[] {
    return [
      ["untrusted", Number(this.problem !== undefined)],
      ["split", Number(this.#choice.isSplit)],
    ];
  }

  /** Follows the store's users, and compares the endpoints, until it is closed. */
  start(): void {
    const { runtime, closed } = this.#client;
    const { budget } = this.#client.wire.transport;
    const { signal } = this.#closed;
    const announcer = this.#options.own && new RefusalAnnouncer(this.#client, this.#options.own);
    void (async () => {
      // Programs that have started together do not survey together.
      for (let polls = runtime.random.nextInt(pollsPerSurvey); !closed.aborted; polls += 1) {
        if (runtime.clock.monotonicMillis() - this.#askedMillis >= pollMillis && !budget.isLow)
          await askAuthRevision(this.#client, signal).catch(() => undefined);
        if (this.problem === undefined) await this.noteHistory(signal);
        if (signal.aborted || closed.aborted) return;
        this.#save(this.catalogRevision);
        await (this.problem === undefined
          ? announcer?.succeeded(signal)
          : announcer?.announce("store", signal));
        if (!(await sleep(runtime.timers, pollMillis, signal))) return;
        if (this.#choice.isSplit) await this.#choice.survey();
        else if (polls % pollsPerSurvey === 0 && !budget.isLow)
          await this.#choice.survey(runtime.random.nextInt(surveysPerHandshake) === 0);
      }
    })();
  }

  async close(): Promise<void> {
    this.#save(this.catalogRevision);
    this.#closed.abort();
    await this.#saving;
  }

  async objection(probe: Probe, found: StoreState): Promise<string | undefined> {
    if (!this.#hadUsers) return undefined;
    const known = this.#choice.known.state;
    const knownMillis = this.#vouchedMillis.get(known.clusterId) ?? 0;
    const isOther = isOtherCluster(found, known);
    // A lower revision may only mean that this member lags.
    const stated = await probe.history(!isOther && found.revision < known.revision);
    if (stated === undefined) return await this.#objectionToSilentStore(probe);
    const { header = found, vouchedMillis } = stated;
    const isBroken = isOther || header.revision < known.revision;
    if (isBroken && vouchedMillis <= knownMillis) {
      const change = isOther
        ? `is cluster ${idOf(found.clusterId)} instead of ${idOf(known.clusterId)}`
        : `has gone back from revision ${known.revision}`;
      return `The store ${change}, and no operator has vouched for that. If data were lost, run "quoratectl recover". ${acceptAdvice}`;
    }
    if (!stated.hasUsers && !stated.isOpenOnPurpose) return usersProblem(acceptAdvice);
    const lastMillis = this.#vouchedMillis.get(found.clusterId) ?? 0;
    this.#vouchedMillis.set(found.clusterId, Math.max(lastMillis, vouchedMillis));
    if (stated.isOpenOnPurpose) this.#openClusterId = found.clusterId;
    // Several connections may find the same rollback at once.
    if (isBroken && !isOther && lastMillis === knownMillis) {
      this.#choice.known.replace(header);
      this.#choice.doubt(true);
    }
    return undefined;
  }

  /**
   * Reads when an operator last accepted a store that has enabled users since its connections were
   * checked.
   */
  async noteHistory(signal: AbortSignal | undefined): Promise<void> {
    const { clusterId } = this.#choice.known.state;
    if (!this.#hadUsers || this.#vouchedMillis.has(clusterId)) return;
    const stated = await readHistory(this.#client, signal).catch(() => null);
    if (stated === null || clusterId !== this.#choice.known.state.clusterId) return;
    this.#vouchedMillis.set(clusterId, stated?.vouchedMillis ?? 0);
    this.#save();
  }

  async #objectionToSilentStore(probe: Probe): Promise<string | undefined> {
    const { authStatus, authenticate } = services.auth;
    const users = await usersOf({
      status: () => probe.ask(authStatus, {}),
      signIn: (request) => probe.ask(authenticate, request),
    }).catch((error: unknown) => {
      // Only a store with users rejects a password.
      if (["authentication-failed", "no-password-user"].includes(String(codeOf(error))))
        return "some";
      throw error;
    });
    const forget = this.#path === undefined ? "" : `delete ${this.#path} and `;
    const advice = `To accept the store as it is, ${forget}restart this program`;
    return users === undefined ? usersProblem(advice) : undefined;
  }

  /** @throws An error of the client if the store has had users, and has none. */
  noteUsers(hasUsers: boolean): void {
    this.#askedMillis = this.#client.runtime.clock.monotonicMillis();
    if (hasUsers) {
      this.#hadUsers = true;
      this.#openClusterId = undefined;
    } else if (this.#openClusterId === this.#choice.known.state.clusterId) this.#hadUsers = false;
    if (hasUsers === this.#hadUsers) return this.#save();
    const details = (this.#choice.problem = usersProblem(acceptAdvice));
    this.#choice.doubt();
    const grpcCode = statusCode.unavailable;
    const method = services.auth.authStatus.path;
    throw toError({ grpcCode, details, method, safety: "read", endpoint: "" });
  }

  async #recall(): Promise<void> {
    const { kept } = this.#options;
    const path = this.#path;
    if (kept === undefined || path === undefined) return;
    try {
      const text = await readText(kept.files, path);
      if (text === undefined) return;
      const fields = parseFields(text);
      const { clusterId, revision, hadUsers, vouchedMillis: millis } = fields;
      const catalogRevision = (this.catalogRevision = Number(fields["catalogRevision"]) || 0);
      this.#hadUsers = hadUsers !== false;
      this.#choice.known.replace({
        clusterId: BigInt(`0x${String(clusterId)}`),
        revision: Number(revision) || 0,
      });
      const { state } = this.#choice.known;
      const vouchedMillis = Number(millis) || 0;
      if (vouchedMillis > 0) this.#vouchedMillis.set(state.clusterId, vouchedMillis);
      this.#saved = { ...state, hadUsers: this.#hadUsers, vouchedMillis, catalogRevision };
    } catch (error) {
      this.#hadUsers = true;
      this.#client.runtime.logger?.error(
        "Cannot read which store was known, so it must have users",
        { path, error: messageOf(error) },
      );
    }
  }

  /**
   * @param catalogRevision - Given only at each poll and at the end, since it may change all the
   *   time.
   */
  #save(catalogRevision = this.#saved.catalogRevision): void {
    const { kept } = this.#options;
    const path = this.#path;
    const saved = this.#saved;
    const { clusterId, revision } = this.#choice.known.state;
    const hadUsers = this.#hadUsers;
    const hasGrown = revision > saved.revision + Math.min(saved.revision, maxUnsavedRevisions);
    const vouchedMillis = this.#vouchedMillis.get(clusterId) ?? 0;
    const isSame =
      clusterId === saved.clusterId &&
      vouchedMillis === saved.vouchedMillis &&
      catalogRevision === saved.catalogRevision;
    const isSaved =
      isSame && hadUsers === saved.hadUsers && !hasGrown && revision >= saved.revision;
    if (kept === undefined || path === undefined || isSaved || this.#closed.signal.aborted) return;
    this.#saved = { clusterId, revision, hadUsers, vouchedMillis, catalogRevision };
    const text = `${JSON.stringify({ ...this.#saved, clusterId: idOf(clusterId) })}\n`;
    this.#saving = this.#saving
      .then(() => kept.files.makeDirectory(dirname(path)))
      .then(() => replaceFile(kept.files, path, text))
      .catch((error: unknown) => {
        this.#saved = saved;
        this.#client.runtime.logger?.warn("Cannot note which store is known", {
          path,
          error: messageOf(error),
        });
      });
  }
}

function usersProblem(advice: string): string {
  return `The store has no users, although it had some. Run "quoratectl recover", or enable them again ("quoratectl auth enable", "quoratectl init FILE --users"). ${advice}`;
}

/**
 * A number that changes whenever users or roles may have; undefined if the store has no users.
 *
 * @throws Errors of the store, also if a {@link StoreGuard} has known users that are gone.
 */
export async function askAuthRevision(
  client: Client,
  signal: AbortSignal | undefined,
): Promise<number | undefined> {
  const { auth, runtime } = client;
  const options = signal ? { signal } : {};
  const users = await usersOf({
    status: () => auth.authStatus({}, options),
    signIn: (request) => auth.authenticate(request, options),
  });
  guards.get(client)?.noteUsers(users !== undefined);
  await guards.get(client)?.noteHistory(signal);
  // Without a revision, roles are read every 30 s.
  return users === "some" ? Math.floor(runtime.clock.monotonicMillis() / 30_000) : users;
}

/** The guard of a client; undefined if it has none. */
export function guardOf(client: Client): StoreGuard | undefined {
  return guards.get(client);
}

/** The auth revision, or `some` if the store has users and does not tell it. */
async function usersOf(calls: {
  status(): Promise<{ readonly enabled: boolean; readonly authRevision: number }>;
  signIn(request: { name: string; password: string }): Promise<unknown>;
}): Promise<number | "some" | undefined> {
  try {
    const { enabled, authRevision } = await calls.status();
    return enabled ? authRevision : undefined;
  } catch (error) {
    if (!["unimplemented", "permission-denied", "user-empty"].includes(String(codeOf(error))))
      throw error;
  }
  // etcd 3.4 has no status, and 3.5 tells it only to root. An attempt to sign in shows whether
  // there are users.
  const code = await calls.signIn({ name: "", password: "" }).catch(codeOf);
  if (code === "auth-not-enabled") return undefined;
  if (code === "authentication-failed") return "some";
  throw new Error("Cannot tell whether the store has users");
}
