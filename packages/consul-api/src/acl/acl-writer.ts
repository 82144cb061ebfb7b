/**
 * Changes tokens, policies and roles, with the rights of whoever asks for it.
 *
 * The rows are the truth, and agents decide by them alone. The tokens' users in the store cannot change
 * in the same transaction, so a change leaves a `pending` row until they have followed. If a writer
 * stops halfway, the next change by anybody finishes its work.
 */
import { randomBytes } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { type Client, compare, op, type Operation } from "@quorate/client";
import { HttpError } from "@quorate/http";
import { codeOf, sleep } from "@quorate/platform";
import type { AclRows } from "./acl-rows.ts";
import {
  anonymousId,
  anonymousSecret,
  builtinPolicies,
  hashOfSecret,
  type Policy,
  type Role,
  schemas,
  type Token,
} from "./records.ts";
import { addUser, alignUser, loginOf, userNameOf } from "./token-users.ts";

/** A token without what the writer derives from its secret. */
export type TokenDraft = Omit<Token, "secretHash" | "salt">;

/** One change. Without a record, it is a deletion. */
export type Change = { readonly id: string } & (
  | { readonly kind: "policies"; readonly record?: Policy }
  | { readonly kind: "roles"; readonly record?: Role }
  | { readonly kind: "tokens"; readonly record?: TokenDraft; readonly secret?: string | undefined }
);

/** Who makes a change: a client that is root if the store has users, and the accessor id of its token. */
export interface Actor {
  readonly store: Client;
  readonly user: string;
}

const maxWaiting = 1_000;
const maxAttempts = 20;
const purgeMillis = 60_000;
/** Expired tokens that one change removes. */
const maxPurged = 50;

/** Makes one change at a time. */
export class AclWriter {
  readonly #rows: AclRows;
  readonly #kvRoot: string;
  #last: Promise<unknown> = Promise.resolve();
  #waiting = 0;
  #nextPurgeMillis = 0;

  /** @param kvRoot - The prefix of `kv/`, `delays/` and `sessions/`. */
  constructor(rows: AclRows, kvRoot: string) {
    this.#rows = rows;
    this.#kvRoot = kvRoot;
  }

  /**
   * Makes a change, and resolves when the rows in memory and the users of the store have it.
   *
   * @param plan - Called with current rows, and again if another writer came between.
   * @throws HttpError 400 for a change that is not allowed; errors of the store.
   */
  async change(actor: Actor, plan: () => Change): Promise<void> {
    if (this.#waiting >= maxWaiting)
      throw new HttpError(429, `More than ${maxWaiting} changes of ACLs are waiting`);
    this.#waiting += 1;
    const made = this.#last.then(() => this.#change(actor, plan));
    this.#last = made.catch(() => undefined).then(() => (this.#waiting -= 1));
    await made;
  }

  /** Why the change is not allowed; undefined if it is. */
  problemOf(change: Change): string | undefined {
    const rows = this.#rows;
    const { kind, id } = change;
    if (kind === "policies" && builtinPolicies.some((each) => each.id === id))
      return "A builtin policy cannot be changed or deleted";
    if (change.record === undefined)
      return kind === "tokens" && id === anonymousId
        ? "The anonymous token cannot be deleted"
        : undefined;
    if (change.kind !== "tokens")
      return (rows.idOf(kind, change.record.name) ?? id) === id
        ? undefined
        : `Invalid name: "${change.record.name}" already exists`;
    if (change.secret === undefined) return undefined;
    const hash = hashOfSecret(change.secret);
    if ((rows.all("tokens").get(id)?.secretHash ?? hash) !== hash)
      return "Changing a token's SecretID is not permitted";
    return (rows.idOf("tokens", hash) ?? id) === id
      ? undefined
      : "Invalid Token: SecretID is already in use";
  }

  async #change(actor: Actor, plan: () => Change): Promise<void> {
    const rows = this.#rows;
    const { store } = actor;
    let change: Change | undefined;
    let isNew = false;
    await this.#commit(store, () => {
      change = plan();
      const problem = this.problemOf(change);
      if (problem !== undefined) throw new HttpError(400, problem);
      isNew = !rows.mirror.rows.has(`${rows.root}${change.kind}/${change.id}`);
      return [...this.#writesOf(change), ...this.#purge(change.id)];
    }).catch(async (error: unknown) => {
      const isRevocation = change?.kind === "tokens" && change.record === undefined;
      if (!isRevocation || codeOf(error) !== "no-space") throw error;
      // A leaked token must go even from a full store, which takes no `pending` row.
      const { revision } = await store.delete(`${rows.root}tokens/${change?.id}`);
      await rows.sync(revision);
    });
    const own = change?.kind === "tokens" ? change : undefined;
    const token = own && rows.get("tokens", own.id);
    const secret = own?.id === anonymousId ? anonymousSecret : own?.secret;
    if (token !== undefined && secret !== undefined) {
      try {
        if (isNew || !(await this.#hasUser(store, token.id)))
          await addUser(store, loginOf(rows, token, secret));
      } catch (error) {
        // Nobody could add the user later, without the secret.
        if (isNew)
          await this.#commit(store, () => this.#writesOf({ kind: "tokens", id: token.id })).catch(
            () => undefined,
          );
        throw error;
      }
    }
    await this.#settle(actor, own ? [own.id] : []);
  }

  async #commit(store: Client, plan: () => readonly Operation<unknown>[]): Promise<void> {
    const rows = this.#rows;
    const { timers, random } = store.runtime;
    const version = `${rows.root}version`;
    for (let attempt = 1; attempt <= maxAttempts; attempt += 1) {
      await rows.sync();
      const { succeeded } = await store
        .txn()
        .if(compare.modRevision(version, "==", rows.version))
        .then(op.put(version, ""), ...plan())
        .commit();
      if (succeeded) return await rows.sync();
      await sleep(timers, random.nextInt(20 * attempt));
    }
    throw new HttpError(503, "Other changes of ACLs came between too often; try again");
  }

  #writesOf(change: Change): readonly Operation<unknown>[] {
    const rows = this.#rows;
    const key = `${rows.root}${change.kind}/${change.id}`;
    const pending = op.put(`${rows.root}pending/${change.kind}/${change.id}`, "");
    if (change.record === undefined) return [op.delete(key), pending];
    const put = (record: unknown) =>
      op.put(key, JSON.stringify(schemas[change.kind].parse(record)));
    if (change.kind === "roles") return [put(change.record), pending];
    if (change.kind === "policies") {
      const [before, after] = [rows.get("policies", change.id), change.record].map((policy) =>
        (policy ? rows.rulesOfPolicy(policy) : []).filter(
          ({ resource }) => resource === "key" || resource === "acl",
        ),
      );
      return isDeepStrictEqual(before, after)
        ? [put(change.record)]
        : [put(change.record), pending];
    }
    const present = rows.all("tokens").get(change.id);
    const secretHash =
      change.secret === undefined ? present?.secretHash : hashOfSecret(change.secret);
    return [
      put({ ...change.record, secretHash, salt: present?.salt || randomBytes(16).toString("hex") }),
      pending,
      ...(rows.isBootstrapped || change.id === anonymousId
        ? []
        : [op.put(`${rows.root}bootstrapped`, "")]),
    ];
  }

  /** Removes tokens that have expired. It looks at all tokens, so it does that once a minute. */
  #purge(exceptId: string): readonly Operation<unknown>[] {
    const rows = this.#rows;
    const nowMillis = rows.client.runtime.clock.monotonicMillis();
    if (nowMillis < this.#nextPurgeMillis) return [];
    const expired = [...rows.all("tokens").values()].filter(
      (token) => rows.hasExpired(token) && token.id !== exceptId,
    );
    if (expired.length <= maxPurged) this.#nextPurgeMillis = nowMillis + purgeMillis;
    return expired.slice(0, maxPurged).flatMap(({ id }) => this.#writesOf({ kind: "tokens", id }));
  }

  async #hasUser(store: Client, id: string): Promise<boolean> {
    try {
      await store.auth.userGet({ name: userNameOf(this.#rows, id) });
      return true;
    } catch (error) {
      if (codeOf(error) === "user-not-found") return false;
      throw error;
    }
  }

  /** Aligns the users of the given tokens, and of those that a pending change concerns. */
  async #settle({ store, user }: Actor, given: readonly string[]): Promise<void> {
    const rows = this.#rows;
    const marks = [...rows.pending].slice(0, 2 * maxPurged).map((name) => {
      const key = `${rows.root}pending/${name}`;
      return { name, key, revision: rows.mirror.rows.get(key)?.modRevision ?? 0 };
    });
    // The actor's own token comes last, because it may lose the right to go on.
    const ids = [
      ...new Set([...given, ...marks.flatMap(({ name }) => this.#concerned(name))]),
    ].sort((a, b) => Number(a === user) - Number(b === user));
    try {
      for (const id of ids) await this.#align(store, id);
      if (marks.length === 0) return;
      await store
        .txn()
        .if(...marks.map(({ key, revision }) => compare.modRevision(key, "==", revision)))
        .then(...marks.map(({ key }) => op.delete(key)))
        .commit();
    } catch (error) {
      if (codeOf(error) !== "permission-denied" || !ids.includes(user)) throw error;
    }
  }

  /** Another writer may change the token meanwhile, and must not be overwritten with older rules. */
  async #align(store: Client, id: string): Promise<void> {
    const rows = this.#rows;
    const stateOf = (): unknown => {
      const token = rows.get("tokens", id);
      return token && [token.createRevision, rows.rulesOf(token)];
    };
    for (let attempt = 1; attempt <= maxAttempts; attempt += 1) {
      const state = stateOf();
      await alignUser(store, rows, this.#kvRoot, id);
      await rows.sync();
      if (isDeepStrictEqual(state, stateOf())) return;
    }
    throw new HttpError(503, "Other changes of ACLs came between too often; try again");
  }

  /** @param name - `<kind>/<id>`. */
  #concerned(name: string): readonly string[] {
    const rows = this.#rows;
    const [kind, id = ""] = name.split("/");
    if (kind === "tokens") return [id];
    const roles = new Set(
      kind === "roles"
        ? [id]
        : [...rows.all("roles").values()].flatMap((role) =>
            role.policies.includes(id) ? [role.id] : [],
          ),
    );
    return [...rows.all("tokens").values()]
      .filter((token) => token.policies.includes(id) || token.roles.some((role) => roles.has(role)))
      .map((token) => token.id);
  }
}
