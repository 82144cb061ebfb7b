import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { inSlice } from "../src/in-slice.ts";

test("inSlice lets the event loop turn after a long step", async () => {
  await using client = connect({ endpoints: ["127.0.0.1:1"] });
  const order: string[] = [];
  setImmediate(() => order.push("other work"));
  const longStep = (): string => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 30);
    return "next step";
  };
  order.push(await inSlice(client, longStep));
  assert.deepEqual(order, ["other work", "next step"]);
});
