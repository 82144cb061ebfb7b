// Starts a command of package.json. It is JavaScript, so that a Node that is too old gets a
// sentence in place of a syntax error.
import { requireNode } from "./launch.js";

requireNode();
await import("./commands.ts");
