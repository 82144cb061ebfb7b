import assert from "node:assert/strict";
import { test } from "node:test";
import { Picker, type Instance, type Status } from "@quorate/registry";
import { ServiceGroup } from "../src/service-group.ts";

function start() {
  const group = new ServiceGroup(0);
  const catalog = { ageMillis: 0, service: () => group.view };
  const set = (id: string, passing: number, status: Status = "passing", tags: string[] = []) => {
    const meta = { zone: id === id.toUpperCase() ? "upper" : "lower" };
    const definition = { id, tags, meta, weights: { passing, warning: 1 } };
    const instance: unknown = { key: id, definition, status, node: { name: "n", definition: {} } };
    group.set(instance as Instance, 0);
  };
  return { catalog, group, set, picker: new Picker(catalog, "web") };
}

function picks(picker: Picker, count: number): string {
  return Array.from({ length: count }, () => picker.pick().definition.id).join("");
}

const sorted = (text: string): string => text.split("").sort().join("");

test("Picker interleaves instances by weight, as nginx does", () => {
  const { set, picker } = start();
  set("a", 5);
  set("b", 1);
  set("c", 1);
  assert.equal(picks(picker, 14), "aabacaa".repeat(2));
});

test("Picker follows health, and takes an instance without weight only as the last resort", () => {
  const { set, picker } = start();
  set("a", 3);
  set("b", 3, "warning");
  set("c", 3, "critical");
  set("d", 0);
  assert.equal(sorted(picks(picker, 8)), "aaaaaabb");
  set("a", 3, "critical");
  set("b", 3, "critical");
  assert.equal(picks(picker, 2), "dd");
});

test("Picker stays fair when the service changes before every pick, or weights shrink", () => {
  const { set, picker } = start();
  for (const id of "abc") set(id, 1_000);
  let picked = "";
  for (let count = 0; count < 7; count += 1) {
    set("a", 1_000);
    picked += picks(picker, 1);
  }
  for (const id of "abc") set(id, 1);
  assert.equal(picked + picks(picker, 5), "abc".repeat(4));
});

test("Picker requires all tags, and says why it has no instance", () => {
  const { catalog, set } = start();
  const picker = new Picker(catalog, "web", { tags: ["V2", "eu"] });
  set("a", 1, "passing", ["v2"]);
  const message =
    'Cannot find an instance of service "web" tagged "V2" and "eu": none is registered';
  assert.throws(() => picker.pick(), { code: "no-instance", service: "web", message });
  set("b", 1, "passing", ["eu", "v2"]);
  assert.equal(picks(picker, 2), "bb");
  set("b", 1, "critical", ["eu", "v2"]);
  assert.throws(() => picker.pick(), /1 registered, all critical/);
  catalog.ageMillis = Infinity;
  assert.throws(() => picker.pick(), /not been read/);
});

test("Picker stays in its zone while that has a healthy instance with a weight and the tags", () => {
  const { catalog, set } = start();
  const picker = new Picker(catalog, "web", { zone: "upper", tags: ["v2"] });
  for (const id of "Aab") set(id, 1, "passing", ["v2"]);
  set("B", 0, "passing", ["v2"]);
  set("C", 1);
  assert.equal(picks(picker, 2), "AA");
  set("A", 1, "critical", ["v2"]);
  assert.equal(sorted(picks(picker, 4)), "aabb");
  set("A", 1, "warning", ["v2"]);
  assert.equal(picks(picker, 2), "AA");
});

test("Picker skips an instance that has failed, for longer each time, unless all have", () => {
  const { catalog, set } = start();
  let nowMillis = 0;
  const picker = new Picker(catalog, "web", {
    clock: { monotonicMillis: () => nowMillis, wallMillis: () => 0 },
  });
  for (const id of ["a", "b"]) set(id, 1);
  const a = picker.pick();
  const b = picker.pick();
  const pickedAt = (millis: number) => ((nowMillis = millis), sorted(picks(picker, 4)));
  for (const _ of [1, 2, 3]) picker.reportFailure(a);
  assert.deepEqual([pickedAt(999), pickedAt(1_000)], ["bbbb", "aabb"]);
  picker.reportFailure(a);
  assert.equal(pickedAt(2_900), "bbbb");
  picker.reportFailure(b);
  assert.equal(pickedAt(2_900), "aabb");
  picker.reportSuccess(a);
  assert.equal(pickedAt(2_900), "aaaa");
});
