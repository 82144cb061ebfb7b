/**
 * Changes tokens, policies and roles, with the rights of whoever asks for it.
 *
 * The rows are the source of truth, and agents decide by them alone. The tokens' users in the store
 * cannot change in the same transaction, so a change leaves a `pending` row until those users are
 * updated. If a writer stops halfway, the next change by anybody finishes its work.
 *
 * ```text
 * pending/grants/<id>                  the roles of the grants with that policy or role
 * pending/policies/<id>, roles/<id>    those, and the user of each token that has it
 * pending/tokens/<id>                  the user of that token
 * pending/all                          all roles and users: a writer of 0.2.0 or a restore has been at work
 * ```
 */
import { randomBytes } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { aclKeys } from "@quorate/api";
import { type Client, compare, op, type Operation } from "@quorate/client";
import { HttpError } from "@quorate/http";
import { codeOf, sleep } from "@quorate/platform";
import { type AclRows, indexedVersion } from "./acl-rows.ts";
import {
  anonymousId,
  anonymousSecret,
  builtinPolicies,
  dnsId,
  type Grant,
  hashOfSecret,
  initIdPrefix,
  type Policy,
  type Role,
  schemas,
  type Token,
} from "./records.ts";
import type { Rule } from "./rules.ts";
import { TokenLifetimes } from "./token-lifetimes.ts";
import {
  addUser,
  alignRole,
  alignUser,
  authorizerOf,
  grantOf,
  hashOfGrant,
  isOfHost,
  loginOf,
  permissionsOf,
  userNameOf,
} from "./token-users.ts";

/** A token without what the writer derives from its secret. */
export type TokenDraft = Omit<Token, "secretHash" | "salt">;

/** One change. Without a record, it is a deletion. */
export type Change = { readonly id: string } & (
  | { readonly kind: "policies"; readonly record?: Policy }
  | { readonly kind: "roles"; readonly record?: Role }
  | {
      readonly kind: "tokens";
      readonly record?: TokenDraft;
      readonly secret?: string | undefined;
      /** The lifetime of a new token, if it was given as a duration; otherwise 0. */
      readonly ttlMillis?: number;
    }
);

/**
 * Who makes a change: a client that is root if the store has users, and the accessor id of its
 * token.
 */
export interface Actor {
  readonly store: Client;
  readonly user: string;
}

const maxWaiting = 1_000;
const maxAttempts = 20;
/** Rows in one transaction. */
const maxRows = 100;

/** Applies changes one at a time. Revocations do not wait their turn. */
export class AclWriter {
  readonly #rows: AclRows;
  readonly #kvRoot: string;
  readonly #lifetimes: TokenLifetimes;
  #last: Promise<unknown> = Promise.resolve();
  #waiting = 0;

  /** @param kvRoot - The prefix of `kv/`, `delays/` and `sessions/`. */
  constructor(rows: AclRows, kvRoot: string) {
    this.#rows = rows;
    this.#kvRoot = kvRoot;
    this.#lifetimes = new TokenLifetimes(rows);
  }

  /**
   * Makes a change, and resolves when the rows in memory and the users of the store have it.
   *
   * @param plan - Called with current rows, and again if one was missing or another writer came
   *   between.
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

  /**
   * Deletes a token and its user. It waits for no other change, and no other writer can make it try
   * again.
   *
   * @throws HttpError 400 for the anonymous token; errors of the store.
   */
  async revoke(actor: Actor, id: string): Promise<void> {
    const rows = this.#rows;
    const problem = this.problemOf({ kind: "tokens", id });
    if (problem !== undefined) throw new HttpError(400, problem);
    const token = await rows.read(() => rows.stored("tokens", id));
    if (token === undefined) return;
    const key = `${rows.root}tokens/${id}`;
    const { revision, succeeded } = await actor.store
      .txn()
      .if(compare.createRevision(key, "==", token.createRevision))
      .then(
        op.put(aclKeys.version(rows.root), "", { ignoreValue: rows.version > 0 }),
        op.put(aclKeys.pending(rows.root, `tokens/${id}`), ""),
        ...[key, ...this.#indexOf(token).keys()].map((each) => op.delete(each)),
      )
      .commit()
      .catch(async (error: unknown) => {
        if (codeOf(error) !== "no-space") throw error;
        // A leaked token must be revocable even in a full store, which accepts no `pending` row.
        const deletion = await actor.store.delete(key);
        return { revision: deletion.revision, succeeded: deletion.deleted > 0 };
      });
    await rows.sync(succeeded ? revision : 1);
    if (succeeded && token.expiresMillis !== undefined) await this.#lifetimes.end(actor.store, id);
    await this.#settle(actor, [`tokens/${id}`]);
  }

  /**
   * Makes the index, and all roles and users of the store, follow rows that were written directly.
   * O(tokens).
   */
  async alignAll(actor: Actor): Promise<void> {
    const rows = this.#rows;
    await this.#commit(actor.store, () => []);
    const names = await rows.read(() => [...new Set([...rows.pending, "all"])]);
    for (let at = 0; at < names.length; at += maxRows)
      await this.#settle(actor, names.slice(at, at + maxRows));
  }

  /** Why the change is not allowed; undefined if it is. */
  problemOf(change: Change): string | undefined {
    const rows = this.#rows;
    const { kind, id } = change;
    if (kind === "policies" && builtinPolicies.some((each) => each.id === id))
      return "A builtin policy cannot be changed or deleted";
    if (change.record === undefined && kind === "tokens" && id === dnsId)
      return "The token of DNS cannot be deleted; update it to change what DNS finds";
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
    if ((rows.stored("tokens", id)?.secretHash ?? hash) !== hash)
      return "Changing a token's SecretID is not permitted";
    return (rows.idOf("tokens", hash) ?? id) === id
      ? undefined
      : "Invalid Token: SecretID is already in use";
  }

  async #change(actor: Actor, plan: () => Change): Promise<void> {
    const rows = this.#rows;
    const { store } = actor;
    const allowed = (): Change => {
      const change = plan();
      const problem = this.problemOf(change);
      if (problem !== undefined) throw new HttpError(400, problem);
      return change;
    };
    await rows.sync();
    let change = await rows.read(allowed);
    if (change.kind === "tokens" && change.record === undefined)
      return await this.revoke(actor, change.id);
    let isNew = false;
    let marks: readonly string[] = [];
    await this.#commit(store, () => {
      change = allowed();
      isNew = rows.mirror.get(`${change.kind}/${change.id}`) === undefined;
      marks = this.#marksOf(change);
      const pending = marks.map((name) => op.put(aclKeys.pending(rows.root, name), ""));
      return [...this.#writesOf(change), ...pending];
    });
    if (change.kind === "tokens") {
      const { id } = change;
      const token = await rows.read(() => rows.stored("tokens", id));
      const secret = id === anonymousId ? anonymousSecret : change.secret;
      try {
        if (token && secret !== undefined && (isNew || !(await this.#hasUser(store, id))))
          await addUser(store, loginOf(rows, token, secret));
        if (token && isNew && change.ttlMillis)
          await this.#lifetimes.count(store, token, change.ttlMillis);
      } catch (error) {
        // Nobody could add the user later, without the secret.
        if (isNew) await this.revoke(actor, id).catch(() => undefined);
        throw error;
      }
    }
    const all = await rows.read(() => new Set([...marks, ...rows.pending]));
    await this.#settle(actor, [...all].slice(0, maxRows));
    await this.#lifetimes
      .purge(store, (id) => this.revoke(actor, id))
      .catch((error: unknown) => {
        // The change may have revoked the actor's own rights.
        if (codeOf(error) !== "permission-denied") throw error;
      });
  }

  async #commit(store: Client, plan: () => readonly Operation<unknown>[]): Promise<void> {
    const rows = this.#rows;
    const { timers, random } = store.runtime;
    const key = aclKeys.version(rows.root);
    for (let attempt = 1; attempt <= maxAttempts; attempt += 1) {
      await rows.sync();
      const { version, isIndexed } = rows;
      if (!isIndexed) await this.#index(store);
      const marks = isIndexed ? [] : [op.put(aclKeys.pending(rows.root, "all"), "")];
      const writes = await rows.read(plan);
      const { succeeded } = await store
        .txn()
        .if(compare.modRevision(key, "==", version))
        .then(op.put(key, indexedVersion), ...marks, ...writes)
        .commit();
      if (succeeded) return await rows.sync();
      await sleep(timers, random.nextInt(20 * attempt));
    }
    throw new HttpError(503, "Other changes of ACLs came between too often; try again");
  }

  /** Adds the rows that 0.2.0 did not write. One that outlives its token does no harm. */
  async #index(store: Client): Promise<void> {
    const tokens = await this.#rows.read(() => [...this.#rows.all("tokens").values()]);
    const index = new Map(tokens.flatMap((token) => [...this.#indexOf(token)]));
    const puts = Array.from(index, ([key, value]) => op.put(key, value));
    for (let at = 0; at < puts.length; at += maxRows)
      await store
        .txn()
        .then(...puts.slice(at, at + maxRows))
        .commit();
  }

  /** The rows by which a token is found, by their keys. */
  #indexOf({ id, secretHash, expiresMillis }: Token): ReadonlyMap<string, string> {
    const index = new Map([[`${this.#rows.root}secrets/${secretHash}`, id]]);
    if (expiresMillis !== undefined) index.set(this.#lifetimes.expiryKey(id, expiresMillis), "");
    return index;
  }

  #writesOf(change: Change): readonly Operation<unknown>[] {
    const rows = this.#rows;
    const key = `${rows.root}${change.kind}/${change.id}`;
    if (change.record === undefined) return [op.delete(key)];
    if (change.kind !== "tokens")
      return [op.put(key, JSON.stringify(schemas[change.kind].parse(change.record)))];
    const present = rows.stored("tokens", change.id);
    const token = schemas.tokens.parse({
      ...change.record,
      secretHash: change.secret === undefined ? present?.secretHash : hashOfSecret(change.secret),
      salt: present?.salt || randomBytes(16).toString("hex"),
    });
    return [
      op.put(key, JSON.stringify(token)),
      ...Array.from(this.#indexOf(token), ([each, value]) => op.put(each, value)),
      ...(rows.isBootstrapped || change.id === anonymousId || change.id.startsWith(initIdPrefix)
        ? []
        : [op.put(`${rows.root}bootstrapped`, "")]),
    ];
  }

  /**
   * The `pending` marks for a change. The users of a policy's or role's tokens change only if their
   * roles do.
   */
  #marksOf(change: Change): readonly string[] {
    const rows = this.#rows;
    const { kind, id } = change;
    if (change.kind === "tokens") return [`tokens/${id}`];
    const [before = [], after = []] =
      change.kind === "policies"
        ? [rows.get("policies", id), change.record].map((each) => each && rows.rulesOfPolicy(each))
        : [rows.get("roles", id), change.record].map(
            (each) => each && rows.rulesOf({ policies: each.policies, roles: [] }),
          );
    const aboutRoot = (rules: readonly Rule[]): readonly Rule[] =>
      rules.filter(({ resource, level }) => resource === "acl" && level !== "read");
    // A policy's pending mark does not find the tokens of a role that has lost it since.
    const hasNewRoles =
      !isDeepStrictEqual(aboutRoot(before), aboutRoot(after)) ||
      (kind === "policies"
        ? isOfHost(before) && !isOfHost(after)
        : [...rows.pending].some((name) => name.startsWith("policies/")));
    return [`${hasNewRoles ? kind : "grants"}/${id}`];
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

  /** Does the work of these rows below `pending/`, and deletes them. */
  async #settle({ store, user }: Actor, names: readonly string[]): Promise<void> {
    const rows = this.#rows;
    const marks = await rows.read(() =>
      names.map((name) => ({
        key: aclKeys.pending(rows.root, name),
        revision: rows.mirror.get(`pending/${name}`)?.modRevision ?? 0,
      })),
    );
    const concerned = await rows.read(() => names.map((name) => this.#concerned(name)));
    // The actor's own token comes last, because it may lose the right to go on.
    const ids = [...new Set(concerned.flatMap(({ tokens }) => tokens))].sort(
      (a, b) => Number(a === user) - Number(b === user),
    );
    const aligned = new Set<string>();
    try {
      for (const grant of concerned.flatMap(({ grants }) => grants))
        await this.#alignGrant(store, grant, aligned);
      for (const id of ids) await this.#alignToken(store, id, aligned);
      // Each on its own condition: another writer may have finished some of them.
      const deletions = marks.map(({ key, revision }) =>
        store
          .txn()
          .if(compare.modRevision(key, "==", revision))
          .then(op.delete(key))
          .nested(),
      );
      await store
        .txn()
        .then(...deletions)
        .commit();
    } catch (error) {
      if (codeOf(error) !== "permission-denied" || !ids.includes(user)) throw error;
    }
  }

  /** @param aligned - The hashes of the grants that need no more work. */
  async #alignGrant(store: Client, grant: Grant, aligned: Set<string>): Promise<void> {
    const rows = this.#rows;
    const hash = hashOfGrant(grant);
    // The row comes first: whoever changes one of its policies from now on also aligns the role.
    const row = await rows.read(() => rows.mirror.get(`grants/${hash}`));
    if (row?.text() !== JSON.stringify(grant))
      await this.#commit(store, () => [
        op.put(aclKeys.grant(rows.root, hash), JSON.stringify(grant)),
      ]);
    else if (aligned.has(hash)) return;
    await this.#align(
      () => permissionsOf(authorizerOf(rows, grant), this.#kvRoot),
      (permissions) => alignRole(store, userNameOf(rows, hash), permissions),
    );
    aligned.add(hash);
  }

  async #alignToken(store: Client, id: string, aligned: Set<string>): Promise<void> {
    const rows = this.#rows;
    await this.#align(
      () => {
        // Also one that has expired by this clock: a user cannot be made again without the secret.
        const token = rows.stored("tokens", id);
        if (token === undefined) return undefined;
        // Only root may add the users of other tokens.
        const isRoot = authorizerOf(rows, token).can("write", "acl");
        return { createRevision: token.createRevision, grant: grantOf(rows, token), isRoot };
      },
      async (state) => {
        const roles = state?.isRoot === true ? ["root"] : [];
        if (state?.grant !== undefined) {
          await this.#alignGrant(store, state.grant, aligned);
          roles.push(userNameOf(rows, hashOfGrant(state.grant)));
        }
        await alignUser(store, rows, id, state && roles).catch((error: unknown) => {
          aligned.clear();
          throw error;
        });
      },
      // The store's leader may remove a grant's row and role until a user has the role.
      (state) => !state?.grant || !!rows.mirror.get(`grants/${hashOfGrant(state.grant)}`),
    );
  }

  /** Another writer may change the rows meanwhile, and must not be overwritten with older rules. */
  async #align<State>(
    stateOf: () => State,
    apply: (state: State) => Promise<void>,
    isIntact: (state: State) => boolean = () => true,
  ): Promise<void> {
    const rows = this.#rows;
    for (let attempt = 1; attempt <= maxAttempts; attempt += 1) {
      const state = await rows.read(stateOf);
      let isApplied = true;
      await apply(state).catch((error: unknown) => {
        if (codeOf(error) !== "role-not-found") throw error;
        isApplied = false;
      });
      await rows.sync();
      const isCurrent = (): boolean => isDeepStrictEqual(state, stateOf()) && isIntact(state);
      if (isApplied && (await rows.read(isCurrent))) return;
    }
    throw new HttpError(503, "Other changes of ACLs came between too often; try again");
  }

  /** @param name - The name of a row below `pending/`. */
  #concerned(name: string): {
    readonly grants: readonly Grant[];
    readonly tokens: readonly string[];
  } {
    const rows = this.#rows;
    const [kind, id = ""] = name.split("/");
    if (kind === "tokens") return { grants: [], tokens: [id] };
    const roles = rows.all("roles");
    const hasIt = (links: Grant): boolean =>
      kind === "all" ||
      links.policies.includes(id) ||
      links.roles.some((role) => role === id || roles.get(role)?.policies.includes(id));
    const tokens = kind === "grants" ? [] : [...rows.all("tokens").values()].filter(hasIt);
    return {
      grants: [...rows.grants.values()].filter(hasIt),
      tokens: tokens.map((each) => each.id),
    };
  }
}
