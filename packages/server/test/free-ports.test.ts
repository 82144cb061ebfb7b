import assert from "node:assert/strict";
import { test } from "node:test";

test("freePorts gives no port that fetch refuses", async () => {
  // The search begins at a port that depends on the process id. With 0, that is the lowest.
  Object.defineProperty(process, "pid", { value: 0 });
  const { freePorts } = await import("../src/testing/free-ports.ts");
  for (const port of await freePorts(100))
    await assert.rejects(
      fetch(`http://127.0.0.1:${port}`),
      (error: Error) => (error.cause as { code?: string }).code === "ECONNREFUSED",
    );
});
