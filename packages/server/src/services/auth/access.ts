/**
 * Who makes a call, and whether that user may do it.
 *
 * ```text
 * call ──► guard: does anybody need to be signed in?     access-rules.ts
 *            ├─ read ───► permission when it is served    checkRange, checkKeys
 *            └─ write ──► proposeAs ──► log ──► permission when it is applied
 * ```
 */
import { type AuthenticateRequest, type TxnRequest, type User } from "@quorate/api";
import { type RpcCall, StatusCode } from "@quorate/grpc";
import type { Member } from "@quorate/member";
import type { Key } from "@quorate/mvcc";
import type { Clock, Random } from "@quorate/platform";
import {
  checkKeysAccess,
  checkRangeAccess,
  checkRoot,
  checkTxnAccess,
  rootName,
  type AuthListener,
  type KeyAccess,
} from "@quorate/state-machine";
import type { JwtTokens } from "./jwt.ts";
import { Passwords } from "./passwords.ts";
import { ServiceError } from "../status.ts";
import { hashOfToken, passwordMarkOf, SimpleTokens, type Identity } from "./tokens.ts";
import { anyAuthRevision, type UserLine } from "./user-proposal.ts";

/** If more than this many users have invalidated tokens, all users must sign in again. */
const maxSignedOut = 10_000;

/**
 * Precedes the hash of a token that ends, in the log entry that otherwise announces one. No hash
 * begins like this, so a member of an earlier release notes a token that nobody can have.
 */
const endMark = "-";

/** How users are known. */
export interface AccessOptions {
  /** The issuer of JSON web tokens; undefined if simple tokens are used. */
  readonly jwt: JwtTokens | undefined;
  /** How long an unused simple token stays valid. */
  readonly tokenTtlMillis: number;
  readonly bcryptCost: number;
  /** Whether the common name of a client's certificate names its user. */
  readonly hasCertificateUsers: boolean;
  /**
   * Whether only root's certificate is served while authentication is not enabled. @default false
   */
  readonly requiresUsers?: boolean;
  /** Why this member's settings would let callers get around users. @default they would not */
  readonly usersProblem?: string | undefined;
}

/** The refusal of a call that {@link Access.mustAwaitUsers}. */
export function usersMissing(): ServiceError {
  return new ServiceError("permission-denied", {
    code: StatusCode.PERMISSION_DENIED,
    message:
      // The client looks for the words "until it has users".
      "etcdserver: permission denied: this cluster serves only root's certificate until it has users; " +
      'run "quoratectl init FILE --users"',
  });
}

/** What counts when nothing is set. */
const defaultAccessOptions: AccessOptions = {
  jwt: undefined,
  tokenTtlMillis: 300_000,
  bcryptCost: 10,
  hasCertificateUsers: false,
};

export class Access implements AuthListener {
  readonly passwords: Passwords;
  /** The requests under way, by their user. */
  readonly lines: Map<string, UserLine> = new Map();
  readonly #member: Member;
  /** The cluster's id, as signed tokens name it. */
  readonly #cluster: string;
  readonly #clock: Clock;
  readonly #options: AccessOptions;
  readonly #tokens: SimpleTokens;
  readonly #onChange: (() => void)[] = [];
  /**
   * The first auth revision at which a sign-in is valid, for users that were deleted or have a new
   * password.
   */
  readonly #validFrom = new Map<string, number>();
  /**
   * The same for all other users, since this member does not know what changed before that
   * revision.
   */
  #allValidFrom: number;
  /** Whether users must sign in. Hot: asked for every call. */
  isEnabled: boolean;

  constructor(
    member: Member,
    { clock, random }: { readonly clock: Clock; readonly random: Random },
    options: AccessOptions = defaultAccessOptions,
  ) {
    this.#member = member;
    this.#cluster = member.clusterId.toString(16);
    this.#clock = clock;
    this.#options = options;
    this.passwords = new Passwords(random, options.bcryptCost);
    this.#tokens = new SimpleTokens(clock, random, options.tokenTtlMillis);
    this.isEnabled = member.state.auth.isEnabled;
    this.#allValidFrom = member.state.auth.revision;
    member.state.auth.listen(this);
  }

  signedIn(user: string, tokenHash: string): void {
    if (tokenHash.startsWith(endMark)) this.#tokens.end(tokenHash.slice(endMark.length));
    else this.#tokens.add(tokenHash, user);
  }

  signedOut(user: string | undefined): void {
    this.#tokens.remove(user);
    // A change to a single user is reported before the auth revision is incremented.
    const validFrom = this.#member.state.auth.revision + (user === undefined ? 0 : 1);
    if (user !== undefined && this.#validFrom.size < maxSignedOut) {
      this.#validFrom.set(user, validFrom);
    } else {
      this.#validFrom.clear();
      this.#allValidFrom = validFrom;
    }
  }

  /**
   * The identity at the current auth revision; undefined if its user may have been deleted or has a
   * new password.
   */
  renew(identity: Identity): Identity | undefined {
    const { user, authRevision } = identity;
    const { revision } = this.#member.state.auth;
    if (authRevision >= revision) return identity;
    const isValid = authRevision >= (this.#validFrom.get(user) ?? this.#allValidFrom);
    return isValid ? { user, authRevision: revision } : undefined;
  }

  changed(): void {
    this.isEnabled = this.#member.state.auth.isEnabled;
    for (const listener of this.#onChange) listener();
  }

  /**
   * @param listener - Runs while users or roles are being changed; must neither throw nor write.
   */
  onChange(listener: () => void): void {
    this.#onChange.push(listener);
  }

  /**
   * Calls back when this member knows all sign-ins and changes of users so far, or cannot find out:
   * at once without a leader, else after a linearizable read.
   */
  catchUp(listener: () => void): void {
    if (this.#member.leader === undefined) listener();
    else this.#member.readIndex(listener);
  }

  /**
   * Whether a call is refused because users are required, and authentication is not enabled yet.
   */
  mustAwaitUsers(call: RpcCall): boolean {
    return (
      !this.isEnabled && this.#options.requiresUsers === true && call.peerCommonName !== rootName
    );
  }

  /** @throws ServiceError if users would not protect the keys at this member. */
  checkCanHaveUsers(): void {
    const { usersProblem } = this.#options;
    if (usersProblem === undefined) return;
    throw new ServiceError("invalid-auth-management", {
      code: StatusCode.FAILED_PRECONDITION,
      message: `etcdserver: cannot enable authentication: this member's ${usersProblem}`,
    });
  }

  /** Whether a call carries a token, valid or not. */
  hasToken(call: RpcCall): boolean {
    return Boolean(call.header("token") ?? call.header("authorization"));
  }

  /** Who makes a call. @throws ServiceError if nobody is signed in, or not any more. */
  identify(call: RpcCall): Identity {
    const { revision } = this.#member.state.auth;
    const given = call.header("token") ?? call.header("authorization");
    // Hot: few tokens come with a scheme.
    const token = given?.[6] === " " ? given.replace(/^Bearer /i, "") : given;
    if (token) {
      const { jwt } = this.#options;
      if (jwt !== undefined) return this.#identifySigned(jwt, token);
      const user = this.#tokens.userOf(token);
      if (user === undefined) throw new ServiceError("invalid-auth-token");
      return { user, authRevision: revision };
    }
    const name = this.#options.hasCertificateUsers ? call.peerCommonName : undefined;
    if (!name) throw new ServiceError("user-empty");
    return { user: name, authRevision: anyAuthRevision };
  }

  #identifySigned(jwt: JwtTokens, token: string): Identity {
    const identity = jwt.identify(token, this.#clock.wallMillis(), this.#cluster);
    if (identity === undefined) throw new ServiceError("invalid-auth-token");
    const { user, passwordMark } = identity;
    if (passwordMark !== undefined) {
      const { users, revision } = this.#member.state.auth;
      const stored = users.get(user);
      if (stored !== undefined && passwordMarkOf(stored) === passwordMark)
        return { user, authRevision: revision };
      throw new ServiceError("invalid-auth-token");
    }
    const current = this.renew(identity);
    if (current !== undefined) return current;
    // A token that this member only cannot vouch for, as after a restart, is refused like a
    // simple one. Some clients sign in again after no other error.
    const isUnknown = identity.authRevision < this.#allValidFrom;
    throw new ServiceError(isUnknown ? "invalid-auth-token" : "auth-revision-old");
  }

  /**
   * A token for a user who has given the right password.
   *
   * @param stored - The user whose password was compared, which may have changed since.
   * @returns Also what the other members must know of it; undefined if nothing.
   */
  createToken(
    identity: Identity,
    stored: User,
  ): {
    readonly token: string;
    readonly announcement: AuthenticateRequest | undefined;
  } {
    if (this.#options.jwt === undefined) {
      // As in a JWT, the name lets a program that forwards the token record who made a change.
      const token = `${this.#tokens.create()}~${Buffer.from(identity.user).toString("base64url")}`;
      return { token, announcement: { name: identity.user, password: hashOfToken(token) } };
    }
    const marked = { ...identity, passwordMark: passwordMarkOf(stored) };
    const token = this.#options.jwt.issue(marked, this.#clock.wallMillis(), this.#cluster);
    if (token === undefined) throw new ServiceError("token-key-verify-only");
    return { token, announcement: undefined };
  }

  /** What all members must know to end a token; undefined unless it is a valid simple token. */
  endOfToken(token: string): AuthenticateRequest | undefined {
    const name = this.#tokens.userOf(token);
    return name === undefined ? undefined : { name, password: endMark + hashOfToken(token) };
  }

  /**
   * Calls {@link Access.identify}, or returns undefined while nobody needs to sign in.
   *
   * @throws ServiceError, also if {@link Access.mustAwaitUsers}.
   */
  identityOf(call: RpcCall): Identity | undefined {
    if (this.isEnabled) return this.identify(call);
    if (this.mustAwaitUsers(call)) throw usersMissing();
    return undefined;
  }

  /** The name of a call's user or certificate, for telling clients apart; empty if it has none. */
  nameOf(call: RpcCall): string {
    try {
      return this.identityOf(call)?.user ?? call.peerCommonName ?? "";
    } catch {
      // The call's token has expired.
      return "";
    }
  }

  /** @throws ServiceError, RequestError unless the caller may do everything. */
  checkRoot(call: RpcCall): void {
    const identity = this.identityOf(call);
    if (identity !== undefined) checkRoot(this.#member.state, identity.user);
  }

  /** @throws ServiceError, RequestError unless the caller may read the range. */
  checkRange(call: RpcCall, key: Key, rangeEnd: Key): void {
    if (!this.isEnabled) return;
    checkRangeAccess(this.#member.state, this.identify(call).user, "read", { key, rangeEnd });
  }

  /** @throws ServiceError, RequestError unless the caller has access to each of the keys. */
  checkKeys(call: RpcCall, access: KeyAccess, keys: readonly Key[]): void {
    if (this.isEnabled) checkKeysAccess(this.#member.state, this.identify(call).user, access, keys);
  }

  /** @throws ServiceError, RequestError unless the caller may run the transaction. */
  checkTxn(call: RpcCall, request: TxnRequest): void {
    if (this.isEnabled) checkTxnAccess(this.#member.state, this.identify(call).user, request);
  }
}
