/** What a simulation must never touch (D1): time, timers, chance and I/O of the real machine. */
import childProcess from "node:child_process";
import crypto from "node:crypto";
import { getEventListeners } from "node:events";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import net from "node:net";
import os from "node:os";
import timers from "node:timers";
import timersPromises from "node:timers/promises";

/** Ways out of a simulation, by their owners. Pure functions of the same modules stay. */
const forbidden: readonly (readonly [owner: object, names: string])[] = [
  [globalThis, "setTimeout setInterval setImmediate fetch WebSocket MessageChannel"],
  // When garbage is collected is chance.
  [globalThis, "WeakRef FinalizationRegistry"],
  [Math, "random"],
  [Date, "now"],
  [AbortSignal, "timeout"],
  [Object.getPrototypeOf(performance) as object, "now mark measure"],
  [process, "hrtime uptime kill cpuUsage resourceUsage memoryUsage"],
  [process.hrtime, "bigint"],
  [crypto, "randomBytes randomInt randomUUID randomFill randomFillSync"],
  [Object.getPrototypeOf(globalThis.crypto) as object, "randomUUID getRandomValues"],
  [timers, "setTimeout setInterval setImmediate"],
  [timersPromises, "setTimeout setInterval setImmediate"],
  [fs, "open openSync readFile readFileSync writeFileSync readdirSync statSync existsSync"],
  [fs.promises, "open readFile writeFile readdir stat mkdir rename rm unlink"],
  [net, "connect createConnection createServer"],
  [childProcess, "spawn fork exec execFile spawnSync execFileSync"],
  [os, "cpus loadavg freemem hostname"],
];

/**
 * Runs something while all that is forbidden throws, and tells who called.
 *
 * @remarks A function that somebody keeps from before is out of reach. The drain of a
 *   `SimScheduler` does so on purpose; in consensus, store and state machine lint forbids it. All
 *   modules must be loaded before: the loader reads files.
 */
export async function withGuardedGlobals<Result>(work: () => Promise<Result>): Promise<Result> {
  // Their streams are made when they are first asked for, and keep the functions that they find.
  void process.stdout;
  void process.stderr;
  const undo = forbidden.flatMap(([owner, names]) =>
    names.split(" ").map((name) => replace(owner, name, thrower(name))),
  );
  undo.push(replace(globalThis, "Date", guardedDate()), trackSignals());
  syncBuiltinESMExports();
  try {
    return await work();
  } finally {
    for (const put of undo.reverse()) put();
    syncBuiltinESMExports();
  }
}

function replace(owner: object, name: string, value: unknown): () => void {
  const before = Object.getOwnPropertyDescriptor(owner, name);
  if (before === undefined) return () => undefined;
  const { enumerable = true } = before;
  Object.defineProperty(owner, name, { configurable: true, writable: true, enumerable, value });
  return () => Object.defineProperty(owner, name, before);
}

/**
 * Node keeps a signal of `AbortSignal.any` while it has a listener. Simulated processes die without
 * removing theirs, so each would keep its whole world.
 * @returns Removes them.
 */
function trackSignals(): () => void {
  const any = AbortSignal.any.bind(AbortSignal);
  const made: AbortSignal[] = [];
  const put = replace(AbortSignal, "any", (all: AbortSignal[]) => made[made.push(any(all)) - 1]);
  return () => {
    put();
    for (const signal of made)
      for (const listener of getEventListeners(signal, "abort"))
        signal.removeEventListener("abort", listener as () => void);
  };
}

function thrower(name: string): () => never {
  return function guarded(): never {
    throw new Error(`Cannot use ${name} in a simulation`);
  };
}

/** A date that is computed from something given is no clock. */
function guardedDate(): DateConstructor {
  return new Proxy(Date, {
    apply: thrower("Date"),
    construct: (target, parameters, newTarget) => {
      if (parameters.length === 0) thrower("new Date")();
      return Reflect.construct(target, parameters, newTarget);
    },
  });
}
