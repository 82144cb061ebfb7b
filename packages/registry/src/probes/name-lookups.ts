/**
 * Looks host names up with the system's resolver, so that a slow name holds up no other.
 *
 * Node runs two look-ups at a time in a process, and cannot cancel one. Probes take only one of the
 * two, which leaves the other to the store's client. When that one is slow, further look-ups go to
 * a helper process with a larger pool of threads, which ends when it is no longer used.
 */
import { type ChildProcess, spawn } from "node:child_process";
import type { LookupAddress } from "node:dns";
import { lookup } from "node:dns/promises";
import { closeSync, openSync } from "node:fs";
import { isIP } from "node:net";
import { devNull } from "node:os";
import { messageOf, toFields } from "@quorate/platform";
import { isOwnTrouble, OwnTroubleError } from "./own-trouble.ts";

type Addresses = readonly LookupAddress[];

/** A look-up in this process counts as slow after this time. */
const patienceMillis = 100;
/** Most look-ups in the helper at a time. Node gives half of its threads to look-ups. */
const helperLookupsMax = 128;
const helperIdleMillis = 60_000;
// The helper kills itself, because an exit would wait for its look-ups.
const helperSource = `
process.on("disconnect", () => process.kill(process.pid, "SIGKILL"));
process.on("message", (host) => require("node:dns").lookup(host, { all: true },
  (error, addresses) => process.send({ host, addresses, code: error?.code, message: error?.message })));
process.send({});`;

/** The look-ups of a process. Callers that want the same name at the same time share one. */
export class NameLookups {
  readonly #lookUp: (host: string) => Promise<Addresses>;
  readonly #pending = new Map<string, PromiseWithResolvers<Addresses>>();
  /** Names that wait for the look-up in this process to end, or to turn out slow. */
  readonly #waiting = new Set<string>();
  readonly #atHelper = new Set<string>();
  #own: "free" | "busy" | "slow" = "free";
  #helper:
    | { readonly child: ChildProcess; readonly idle: NodeJS.Timeout; isReady: boolean }
    | undefined;

  /** @param lookUp - The look-up in this process. */
  constructor(
    lookUp: (host: string) => Promise<Addresses> = (host) => lookup(host, { all: true }),
  ) {
    this.#lookUp = lookUp;
  }

  /** @throws The resolver's error, or OwnTroubleError. */
  resolve(host: string): Promise<Addresses> {
    const family = isIP(host);
    if (family !== 0) return Promise.resolve([{ address: host, family }]);
    let result = this.#pending.get(host);
    if (result === undefined) {
      result = Promise.withResolvers();
      this.#pending.set(host, result);
      this.#waiting.add(host);
      this.#dispatch();
    }
    return result.promise;
  }

  /** Whether a name is wanted, but the resolver has not been asked for it yet. */
  isWaiting(host: string): boolean {
    return this.#waiting.has(host) || (this.#atHelper.has(host) && !this.#helper?.isReady);
  }

  #dispatch(): void {
    for (const host of this.#waiting) {
      if (this.#own === "busy") return;
      this.#waiting.delete(host);
      if (this.#own === "free") void this.#lookUpHere(host);
      else this.#lookUpAtHelper(host);
    }
  }

  async #lookUpHere(host: string): Promise<void> {
    this.#own = "busy";
    const timer = setTimeout(() => {
      this.#own = "slow";
      this.#dispatch();
    }, patienceMillis);
    try {
      this.#settle(host, await this.#lookUp(host));
    } catch (error) {
      this.#settle(host, descriptorError() ?? (error instanceof Error ? error : new Error(host)));
    }
    clearTimeout(timer);
    this.#own = "free";
    this.#dispatch();
  }

  #lookUpAtHelper(host: string): void {
    try {
      if (this.#atHelper.size === helperLookupsMax)
        throw new Error(`${helperLookupsMax} other names are slow`);
      this.#helper ??= this.#startHelper();
      this.#helper.idle.refresh();
      this.#atHelper.add(host);
      if (this.#helper.isReady) this.#helper.child.send(host);
    } catch (error) {
      this.#settle(host, new OwnTroubleError(`cannot look up ${host}: ${messageOf(error)}`));
    }
  }

  #startHelper(): { child: ChildProcess; idle: NodeJS.Timeout; isReady: boolean } {
    const child = spawn(process.execPath, ["--eval", helperSource], {
      // oxlint-disable-next-line node/no-process-env -- The system's resolver has variables of its own.
      env: { ...process.env, NODE_OPTIONS: "", UV_THREADPOOL_SIZE: String(2 * helperLookupsMax) },
      stdio: ["ignore", "ignore", "ignore", "ipc"],
      windowsHide: true,
    });
    const end = (reason: string): void => {
      if (this.#helper !== helper) return;
      this.#helper = undefined;
      clearTimeout(idle);
      if (child.pid !== undefined) child.kill("SIGKILL");
      for (const host of this.#atHelper)
        this.#settle(host, new OwnTroubleError(`cannot look up ${host}: ${reason}`));
    };
    const idle = setTimeout(() => end("the resolver hangs"), helperIdleMillis).unref();
    const helper = { child, idle, isReady: false };
    child.on("error", (error) => end(error.message)).on("exit", () => end("the helper has ended"));
    child.on("message", (reply) => {
      const { host, addresses, code, message } = toFields(reply);
      if (typeof host === "string") {
        const error = Object.assign(new Error(String(message)), { code });
        return this.#settle(host, Array.isArray(addresses) ? addresses : error);
      }
      helper.isReady = true;
      for (const each of this.#atHelper) child.send(each);
    });
    child.unref();
    child.channel?.unref();
    return helper;
  }

  #settle(host: string, outcome: Addresses | Error): void {
    const result = this.#pending.get(host);
    this.#pending.delete(host);
    this.#atHelper.delete(host);
    if (outcome instanceof Error) result?.reject(outcome);
    else result?.resolve(outcome);
  }
}

/** A resolver that cannot open its files or sockets may report that the name does not exist. */
function descriptorError(): Error | undefined {
  try {
    closeSync(openSync(devNull, "r"));
    return undefined;
  } catch (error) {
    return isOwnTrouble(error) ? new OwnTroubleError(messageOf(error)) : undefined;
  }
}
