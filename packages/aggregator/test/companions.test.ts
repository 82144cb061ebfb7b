import { test } from "node:test";
import { playDay } from "./companion-day.ts";

test("after the first placement, a queued companion is sent by the owner of its total", () =>
  playDay("first placement", 1));
