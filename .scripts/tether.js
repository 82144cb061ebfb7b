// Runs a program for `npm start`: `node tether.js PROGRAM ARGUMENTS`. The parent holds the other
// end of descriptor 3. If the parent is killed, that closes, and the program is killed too.
// It is JavaScript, so that the programs need not load what strips types.
import { Socket } from "node:net";
import { pathToFileURL } from "node:url";

const tether = new Socket({ fd: 3, writable: false });
tether.on("close", () => process.kill(process.pid, "SIGKILL"));
tether.resume().unref();

process.argv.splice(1, 1);
await import(pathToFileURL(process.argv[1] ?? "").href);
