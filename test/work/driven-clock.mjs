// Replaces the clocks, timers and randomness of this process, so that each run does the same.
import crypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import { Socket } from "node:net";

let nowMillis = 0;
/** @type {Set<Timer>} */
const timers = new Set();

class Timer {
  dueMillis = 0;

  /** @param {boolean} repeats @param {Function} callback @param {unknown[]} given */
  constructor(repeats, callback, millis = 1, ...given) {
    this.millis = Math.max(1, millis);
    this.fire = () => {
      timers.delete(this);
      if (repeats) this.refresh();
      callback(...given);
    };
    this.refresh();
  }

  refresh() {
    this.dueMillis = nowMillis + this.millis;
    timers.add(this);
    return this;
  }

  ref = () => this;
  unref = () => this;
}

/** @param {number} startMillis - The time of day. @param {number} seed */
export function driveClock(startMillis, seed) {
  nowMillis = startMillis;
  Date.now = () => nowMillis;
  performance.now = () => nowMillis - startMillis;
  process.cpuUsage = () => ({ user: 0, system: 0 });
  // Work takes no time on this clock, so the event loop only ever waits.
  Object.defineProperty(performance.nodeTiming, "idleTime", { get: () => performance.now() });
  Object.assign(globalThis, {
    setTimeout: (/** @type {[Function]} */ ...given) => new Timer(false, ...given),
    setInterval: (/** @type {[Function]} */ ...given) => new Timer(true, ...given),
    clearTimeout: timers.delete.bind(timers),
    clearInterval: timers.delete.bind(timers),
  });
  // Node would close idle connections by the real clock.
  Socket.prototype.setTimeout = function () {
    return this;
  };

  let state = seed;
  Math.random = () => (state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0) / 2 ** 32;
  Object.assign(crypto, {
    randomInt: (/** @type {number} */ bound) => Math.floor(Math.random() * bound),
    randomFillSync: (/** @type {Uint32Array} */ words) => {
      words.set(words.map(() => Math.random() * 2 ** 32));
      return words;
    },
  });
  syncBuiltinESMExports();
}

/**
 * Moves the clock to the next timer and fires it, or else to `untilMillis`.
 *
 * @param {number} untilMillis
 * @returns Whether a timer was due.
 */
export function fireNextTimer(untilMillis) {
  const [next] = [...timers]
    .filter(({ dueMillis }) => dueMillis <= untilMillis)
    .sort((a, b) => a.dueMillis - b.dueMillis);
  nowMillis = next?.dueMillis ?? untilMillis;
  next?.fire();
  return next !== undefined;
}
