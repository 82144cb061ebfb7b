// With `--import=set-clock.mjs?MILLIS`, a program's wall clock begins at that Unix time.
const realNow = Date.now;
const shiftMillis = Number(new URL(import.meta.url).search.slice(1)) - realNow();
Date.now = () => realNow() + shiftMillis;
globalThis.Date = new Proxy(Date, {
  construct: (target, given) => Reflect.construct(target, given.length > 0 ? given : [Date.now()]),
});
