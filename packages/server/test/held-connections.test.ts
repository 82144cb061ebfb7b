import assert from "node:assert/strict";
import { PassThrough, type Duplex } from "node:stream";
import { test } from "node:test";
import { SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { HeldConnections } from "../src/held-connections.ts";

test("HeldConnections serves no connection before it opens, and drops those that wait too long", () => {
  const scheduler = new SimScheduler();
  const served: Duplex[] = [];
  const accept = (socket: Duplex): void => void served.push(socket);
  const held = new HeldConnections({ accept }, new SimTimers(scheduler));
  const early = new PassThrough();
  const patient = new PassThrough();
  const late = new PassThrough();
  held.accept(early);
  scheduler.advance(10_000);
  held.accept(patient);
  scheduler.advance(10_000);
  assert.deepEqual([early.destroyed, patient.destroyed, served.length], [true, false, 0]);
  held.open();
  held.accept(late);
  scheduler.advance(60_000);
  assert.deepEqual(served, [patient, late]);
  assert.equal(patient.destroyed, false, "nobody waits any more");
  held.shed();
  held.accept(new PassThrough());
  assert.deepEqual([patient.destroyed, late.destroyed, served.length], [true, true, 3]);
});
