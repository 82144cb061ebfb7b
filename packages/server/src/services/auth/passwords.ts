/**
 * Passwords and their bcrypt hashes. A check takes some 50 ms of a processor, so it runs on other
 * threads, a few at a time: writes to the disk need those threads as well.
 */
import { createHmac } from "node:crypto";
import type * as Bcrypt from "@node-rs/bcrypt";
import type { Random } from "@quorate/platform";

import { ServiceError } from "../status.ts";

/** bcrypt would ignore the rest. */
const maxPasswordBytes = 72;
/** The least that bcrypt allows: about a millisecond. */
const minCost = 4;
const maxRunning = 2;
const maxWaiting = 10_000;
const maxRemembered = 10_000;

/** One import serves all checks. With a module loader, each would take turns of the event loop. */
const loadBcrypt = () => (loaded ??= import("@node-rs/bcrypt"));
let loaded: Promise<typeof Bcrypt> | undefined;

export class Passwords {
  readonly #cost: number;
  #running = 0;
  readonly #waiting: (() => void)[] = [];
  /**
   * What has proved to be right, so that many clients with one user can sign in again at once. The
   * key keeps passwords out of it.
   */
  readonly #right = new Set<string>();
  readonly #key = Buffer.alloc(16);
  #decoy: Promise<string> | undefined;

  /** @param cost - Of new hashes, as the logarithm of their rounds. */
  constructor(random: Random, cost: number) {
    this.#cost = cost;
    for (const at of [0, 8]) this.#key.writeBigUInt64BE(random.nextBigUint64(), at);
  }

  /**
   * The user of one of Consul's tokens has 256 bits as its password, which no cost makes harder to
   * guess, and thousands of them sign in after a restart. So its hash has the least cost.
   *
   * @throws ServiceError if the password cannot be used.
   */
  async hash(password: string, user: string = ""): Promise<string> {
    if (Buffer.byteLength(password) > maxPasswordBytes) throw new ServiceError("password-too-long");
    if (password.includes("\0")) throw new ServiceError("invalid-auth-management");
    const bcrypt = await loadBcrypt();
    const isOfToken = user.startsWith("token:") && /^[\da-f]{64}$/.test(password);
    return await this.#run(() => bcrypt.hash(password, isOfToken ? minCost : this.#cost));
  }

  /**
   * Whether a password has this hash. If that is empty the answer is no, but takes as long: nobody
   * learns which users there are. As in etcd, only the first 72 bytes count: etcd 3.4 let users set
   * longer passwords.
   */
  async isRight(password: string, hash: string): Promise<boolean> {
    const known = createHmac("sha256", this.#key).update(`${hash}\0${password}`).digest("base64");
    if (this.#right.has(known)) return true;
    const bcrypt = await loadBcrypt();
    const compared = hash === "" ? await (this.#decoy ??= this.hash("decoy")) : hash;
    return await this.#run(async () => {
      // After a restart, all clients of a user sign in at once.
      if (this.#right.has(known)) return true;
      const bytes = Buffer.from(password).subarray(0, maxPasswordBytes);
      if (!(await bcrypt.verify(bytes, compared)) || hash === "") return false;
      if (this.#right.size >= maxRemembered) this.#right.clear();
      this.#right.add(known);
      return true;
    });
  }

  async #run<Result>(work: () => Promise<Result>): Promise<Result> {
    if (this.#waiting.length >= maxWaiting) throw new ServiceError("too-many-requests");
    if (this.#running >= maxRunning)
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    else this.#running += 1;
    try {
      return await work();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#running -= 1;
      else next();
    }
  }
}
