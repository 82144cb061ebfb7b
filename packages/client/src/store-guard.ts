import { dirname } from "node:path";
import { services } from "@quorate/api";
import { codeOf, type FileSystem, messageOf, parseFields, sleep } from "@quorate/platform";
import { readText, replaceFile } from "@quorate/platform/internal";

import { toError } from "./classify-error.ts";
import type { Client } from "./client.ts";
import { type ClusterChoice, idOf, type StoreJudge } from "./cluster-choice.ts";
import { type KeyRange, toWireRange } from "./key-range.ts";
import { isOtherCluster, isRecoveryOf, type StoreState } from "./known-store.ts";
import type { Probe } from "./probe.ts";
import { statusCode } from "./status-code.ts";

/** What a {@link StoreGuard} guards. */
export interface StoreGuardOptions {
  /** Where the store is remembered. @default only in memory */
  readonly kept?: { readonly files: FileSystem; readonly directory: string } | undefined;
  /** The program's keys. A new store without any of them is empty. @default no store counts as empty */
  readonly ranges?: readonly KeyRange[];
  /** Whether a store may be used that was wiped and has kept its cluster id. @default it may not */
  readonly followsWipe?: () => boolean;
}

const guards = new WeakMap<Client, StoreGuard>();

const pollMillis = 5_000;
const pollsPerSurvey = 6;
/** One survey in so many makes new connections. Handshakes are what a large fleet costs the members most. */
const surveysPerHandshake = 20;
/** The revision on disk only has to tell a wiped store, and a recovery, from the known one. */
const maxUnsavedRevisions = 1_000_000;

/**
 * Keeps a program away from a store that has lost its users or its data. All calls of the client, and of
 * those made from it, then fail as in an outage, so that the program keeps what it has and admits nobody new.
 */
export class StoreGuard implements StoreJudge {
  readonly recalled: Promise<void>;
  readonly #client: Client;
  readonly #choice: ClusterChoice;
  readonly #options: StoreGuardOptions;
  readonly #path: string | undefined;
  readonly #closed = new AbortController();
  #hadUsers = false;
  #askedMillis = -Infinity;
  #saved = { clusterId: 0n, revision: 0, hadUsers: false };
  #saving: Promise<void> = Promise.resolve();

  /** Make it before the client's first call. */
  constructor(client: Client, options: StoreGuardOptions = {}) {
    [this.#client, this.#choice, this.#options] = [client, client.clusterChoice, options];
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
    void (async () => {
      // Programs that have started together do not survey together.
      for (let polls = runtime.random.nextInt(pollsPerSurvey); !closed.aborted; polls += 1) {
        if (runtime.clock.monotonicMillis() - this.#askedMillis >= pollMillis && !budget.isLow)
          await askAuthRevision(this.#client, signal).catch(() => undefined);
        if (!(await sleep(runtime.timers, pollMillis, signal))) return;
        if (this.#choice.isSplit) await this.#choice.survey();
        else if (polls % pollsPerSurvey === 0 && !budget.isLow)
          await this.#choice.survey(runtime.random.nextInt(surveysPerHandshake) === 0);
      }
    })();
  }

  async close(): Promise<void> {
    this.#closed.abort();
    await this.#saving;
  }

  async objection(probe: Probe, found: StoreState): Promise<string | undefined> {
    const known = this.#choice.known.state;
    const isOther = isOtherCluster(found, known);
    const [own, other] = [idOf(known.clusterId), idOf(found.clusterId)];
    if (isOther && isRecoveryOf(known, found) && !(await this.#isEmpty(probe, Infinity)))
      return this.#advise(
        `The store is cluster ${other}, which is older than the recovered cluster ${own}`,
        '; if it finds nothing to do, give it a snapshot of this store with "--backup FILE"',
      );
    const mayBeNew = isOther
      ? !isRecoveryOf(found, known)
      : found.revision < known.revision && this.#options.followsWipe?.() !== true;
    if (mayBeNew && (await this.#isEmpty(probe, isOther ? Infinity : known.revision)))
      return this.#advise(`The store is empty, expected the data of cluster ${own}`);
    if (!this.#hadUsers) return undefined;
    const { authStatus, authenticate } = services.auth;
    const users = await usersOf({
      status: () => probe.ask(authStatus, {}),
      signIn: (request) => probe.ask(authenticate, request),
    }).catch((error: unknown) => {
      // Only a store with users turns a password down.
      if (["authentication-failed", "no-password-user"].includes(String(codeOf(error))))
        return "some";
      throw error;
    });
    return users === undefined ? this.#usersProblem() : undefined;
  }

  /** @throws An error of the client if the store has had users, and has none. */
  noteUsers(hasUsers: boolean): void {
    this.#askedMillis = this.#client.runtime.clock.monotonicMillis();
    this.#hadUsers ||= hasUsers;
    if (hasUsers === this.#hadUsers) return this.#save();
    const details = (this.#choice.problem = this.#usersProblem());
    this.#choice.doubt();
    const [grpcCode, method] = [statusCode.unavailable, services.auth.authStatus.path];
    throw toError({ grpcCode, details, method, safety: "read", endpoint: "" });
  }

  /** @param belowRevision - A store that has reached it was not wiped: its member has only lagged. */
  async #isEmpty(probe: Probe, belowRevision: number): Promise<boolean> {
    const { ranges = [] } = this.#options;
    for (const range of ranges) {
      const request = { ...toWireRange(range), countOnly: true };
      const { count, header } = await probe.ask(services.kv.range, request);
      if (count > 0 || (header?.revision ?? 0) >= belowRevision) return false;
    }
    return ranges.length > 0;
  }

  #usersProblem(): string {
    const enable =
      'or enable them again ("quoratectl auth enable", "quoratectl init FILE --users")';
    return this.#advise("The store has no users, although it had some", `, ${enable}`);
  }

  #advise(problem: string, alternative: string = ""): string {
    const forget = this.#path === undefined ? "" : `delete ${this.#path} and `;
    return `${problem}. Run "quoratectl recover"${alternative}. To accept the store as it is, ${forget}restart this program`;
  }

  async #recall(): Promise<void> {
    const [{ kept }, path] = [this.#options, this.#path];
    if (kept === undefined || path === undefined) return;
    try {
      const text = await readText(kept.files, path);
      if (text === undefined) return;
      const { clusterId, revision, hadUsers } = parseFields(text);
      this.#hadUsers = hadUsers !== false;
      this.#choice.known.replace({
        clusterId: BigInt(`0x${String(clusterId)}`),
        revision: Number(revision) || 0,
      });
      this.#saved = { ...this.#choice.known.state, hadUsers: this.#hadUsers };
    } catch (error) {
      this.#hadUsers = true;
      this.#client.runtime.logger?.error(
        "Cannot read which store was known, so it must have users",
        { path, error: messageOf(error) },
      );
    }
  }

  #save(): void {
    const [{ kept }, path, saved] = [this.#options, this.#path, this.#saved];
    const [{ clusterId, revision }, hadUsers] = [this.#choice.known.state, this.#hadUsers];
    const hasGrown = revision > saved.revision + Math.min(saved.revision, maxUnsavedRevisions);
    const isSaved = clusterId === saved.clusterId && hadUsers === saved.hadUsers && !hasGrown;
    if (kept === undefined || path === undefined || isSaved || this.#closed.signal.aborted) return;
    this.#saved = { clusterId, revision, hadUsers };
    const text = `${JSON.stringify({ clusterId: idOf(clusterId), revision, hadUsers })}\n`;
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
  // Without a revision, roles are read every 30 s.
  return users === "some" ? Math.floor(runtime.clock.monotonicMillis() / 30_000) : users;
}

/** Spares the client's {@link StoreGuard} its next poll, because a member has said that it has users. */
export function noteUsers(client: Client): void {
  guards.get(client)?.noteUsers(true);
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
  // etcd 3.4 has no status, and 3.5 tells it only to root. An attempt to sign in shows whether there are users.
  const code = await calls.signIn({ name: "", password: "" }).catch(codeOf);
  if (code === "auth-not-enabled") return undefined;
  if (code === "authentication-failed") return "some";
  throw new Error("Cannot tell whether the store has users");
}
