// Reports the size of a program's heap, of which members have no metric. Every five minutes that is
// without garbage.
const { renameSync, writeFileSync } = require("node:fs");

const file = process.env["HEAP_FILE"];
let count = 0;
if (require("node:worker_threads").isMainThread)
  setInterval(() => {
    if (++count % 30 === 0) globalThis.gc();
    writeFileSync(`${file}.new`, String(process.memoryUsage().heapUsed));
    renameSync(`${file}.new`, file);
  }, 10_000).unref();
