import assert from "node:assert/strict";
import { test } from "node:test";
import { CompactedError, MemoryBackend, type Backend } from "@quorate/mvcc";
import { ApplyFailedError } from "@quorate/state-machine";
import { openMachine, replay, TestLog, TestMember, type Proposal } from "./support/machine.ts";

const bytes = (text: string): Uint8Array => Buffer.from(text, "latin1");

const put = (key: string, value: string, lease = 0n): Proposal => ({
  kind: "put",
  message: { key: bytes(key), value: bytes(value), lease },
});

/** A log with an entry that holds one request of every kind that writes several rows. */
function logWithEveryKind(): TestLog {
  const log = new TestLog();
  log.configure({ voters: [1n] }, { kind: "bootstrap", members: [{ id: 1n, peerUrls: ["u"] }] });
  log.append({ kind: "lease-grant", message: { id: -7n, ttl: 9 } });
  log.append(put("a", "1", -7n), put("b", "1", -7n), put("c", "1"));
  const success = [
    { request: { case: "requestPut", value: { key: bytes("e"), value: bytes("1") } } },
    { request: { case: "requestDeleteRange", value: { key: bytes("c") } } },
  ] as const;
  log.append(
    put("d", "1", -7n),
    { kind: "txn", message: { success } },
    { kind: "lease-grant", message: { id: 8n, ttl: 9 } },
    { kind: "lease-checkpoint", message: { checkpoints: [{ id: 8n, remainingTtl: 4 }] } },
    { kind: "lease-revoke", message: { id: -7n } },
    { kind: "alarm", message: { action: 1, alarm: 1, memberId: 5n } },
    { kind: "alarm", message: { action: 2, alarm: 1, memberId: 5n } },
    { kind: "compact", message: { revision: 3 } },
    { kind: "member-attributes", message: { memberId: 1n, name: "one", clientUrls: ["c"] } },
    { kind: "cluster-version", message: { version: "3.7.0" } },
  );
  return log;
}

async function hashAfter(log: TestLog, index: number): Promise<string> {
  const machine = await openMachine();
  for (const entry of log.entries.slice(0, index)) machine.apply(entry);
  return machine.stateHash();
}

/** Passes everything on to a backend, but throws at the write for which none are left. */
class FaultyWrites {
  left = Number.POSITIVE_INFINITY;
  /** An error that would be a refusal, had the request not begun to change something. */
  readonly fault = new CompactedError(1, 2);

  of(backend: Backend): Backend {
    const writes: readonly unknown[] = ["put", "delete", "stageVersion", "endUnit"];
    return new Proxy(backend, {
      get: (target, name) => {
        const value: unknown = Reflect.get(target, name);
        if (typeof value !== "function") return value;
        return (...given: unknown[]): unknown => {
          if (writes.includes(name) && this.left-- === 0) throw this.fault;
          return Reflect.apply(value, target, given);
        };
      },
    });
  }
}

test("C25, C29: an entry that breaks at any write is fatal and leaves nothing behind", async () => {
  const log = logWithEveryKind();
  const hashes = await Promise.all(
    Array.from({ length: log.entries.length + 1 }, (_, index) => hashAfter(log, index)),
  );
  let faults = 0;
  for (const entry of log.entries) {
    for (let writes = 1; ; writes += 1) {
      const where = `entry ${entry.index}, write ${writes}`;
      const memory = new MemoryBackend();
      const faulty = new FaultyWrites();
      const machine = await openMachine(faulty.of(memory));
      for (const earlier of log.entries.slice(0, entry.index - 1)) machine.apply(earlier);
      faulty.left = writes;
      try {
        machine.apply(entry);
        break;
      } catch (error) {
        assert.ok(error instanceof ApplyFailedError && error.cause === faulty.fault, where);
      }
      faults += 1;
      assert.throws(() => machine.stateHash(), ApplyFailedError, where);
      assert.throws(() => machine.get("a"), ApplyFailedError, where);
      assert.throws(() => machine.apply(entry), ApplyFailedError, where);
      // A commit that was already on its way takes ended units only.
      await memory.flush();
      const survivor = await openMachine(memory.crash());
      assert.equal(survivor.appliedIndex, entry.index - 1, where);
      assert.equal(survivor.stateHash(), hashes[entry.index - 1], where);
      replay(survivor, log);
      assert.equal(survivor.stateHash(), hashes.at(-1), where);
    }
  }
  assert.ok(faults >= 10, `${faults} faults`);
});

test("C25: whatever was flushed, index and data belong together after a crash", async () => {
  const log = logWithEveryKind();
  for (let flushed = 0; flushed < log.entries.length; flushed += 1) {
    const memory = new MemoryBackend();
    const machine = await openMachine(memory);
    for (const entry of log.entries) {
      if (entry.index === flushed + 1) await memory.flush();
      machine.apply(entry);
    }
    machine.close();
    const survivor = await openMachine(memory.crash());
    assert.equal(survivor.appliedIndex, flushed);
    assert.equal(survivor.stateHash(), await hashAfter(log, flushed));
  }
});

test("an entry that is missing before this one is fatal, one that was applied is passed over", async () => {
  const member = await TestMember.start();
  member.apply(put("a", "1"));
  const hash = member.machine.stateHash();
  assert.deepEqual(replay(member.machine, member.log), []);
  assert.equal(member.machine.stateHash(), hash);
  member.log.append(put("b", "1"));
  const tooEarly = member.log.append(put("c", "1"));
  assert.throws(() => member.machine.apply(tooEarly), ApplyFailedError);
});

test("an entry that is no batch is fatal, a request that is no message is refused", async () => {
  const member = await TestMember.start();
  const entry = member.log.appendRaw({ kind: "put", bytes: Uint8Array.of(0x0a, 5, 1) });
  const [outcome] = member.machine.apply(entry).outcomes;
  assert.ok(outcome?.kind === "refused");
  assert.equal(outcome.error.code, "malformed-request");
  const broken = { ...member.log.append(put("a", "1")), kind: "normal", data: bytes("x") } as const;
  assert.throws(() => member.machine.apply(broken), ApplyFailedError);
});

test("M4: a configuration that names strangers or forgets members is fatal", async () => {
  const bootstrap = { kind: "bootstrap", members: [{ id: 1n, peerUrls: ["u"] }] } as const;
  for (const voters of [[1n, 2n], []]) {
    const machine = await openMachine();
    const entry = new TestLog().configure({ voters }, bootstrap);
    assert.throws(() => machine.apply(entry), ApplyFailedError);
  }
});
