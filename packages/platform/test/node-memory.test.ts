import assert from "node:assert/strict";
import { totalmem } from "node:os";
import { normalize } from "node:path";
import { test } from "node:test";
import { memoryLimitBytes } from "../src/node/node-memory.ts";

test("memoryLimitBytes finds the lowest limit above the process", () => {
  const cases: [what: string, groups: string, files: Record<string, string>, bytes: number][] = [
    ["no cgroups", "", {}, totalmem()],
    ["no limit", "0::/\n", { "memory.max": "max\n" }, totalmem()],
    ["a container", "0::/\n", { "memory.max": "512\n" }, 512],
    ["MemoryHigh", "0::/\n", { "memory.max": "512\n", "memory.high": "400\n" }, 400],
    ["a parent", "0::/a/b\n", { "a/memory.max": "300\n", "a/b/memory.max": "512\n" }, 300],
    ["version 1", "4:memory:/docker/a\n0::/\n", { "memory/memory.limit_in_bytes": "512\n" }, 512],
  ];
  for (const [what, groups, files, bytes] of cases) {
    const read = (path: string): string =>
      path === "/proc/self/cgroup"
        ? groups
        : (files[normalize(path).replace("/sys/fs/cgroup/", "")] ?? "");
    assert.equal(memoryLimitBytes(read), bytes, what);
  }
});
