/** The simulated disk: what it loses in a crash, and how it fails. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { FileSystemError } from "../src/index.ts";
import {
  SeededRandom,
  SimCrashedError,
  SimFileSystem,
  type SimFault,
  type SimFileObserver,
  type SimOperationKind,
} from "../../../test/support/sim/index.ts";

const one = new Uint8Array(3000).fill(1);
const two = new Uint8Array(3000).fill(2);

/** A synced file `/f` of 3,000 ones, overwritten by twos that are not synced. */
async function overwritten(seed: bigint): Promise<SimFileSystem> {
  const files = new SimFileSystem({ random: new SeededRandom(seed) });
  const file = await files.open("/f", "create");
  file.writeSync([one], 0);
  await file.datasync();
  await files.syncDirectory("/");
  file.writeSync([two], 0);
  return files;
}

function failOnce(
  kind: SimOperationKind,
  fault: SimFault,
): (op: { kind: string }) => SimFault | undefined {
  let isLeft = true;
  return (operation) => {
    if (operation.kind !== kind || !isLeft) return undefined;
    isLeft = false;
    return fault;
  };
}

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
const bytes = (what: string): Uint8Array => Buffer.from(what);

/** Writes down what it sees. */
function record(): { readonly seen: string[]; readonly observer: SimFileObserver } {
  const seen: string[] = [];
  const observer = {
    written: (path: string, position: number, what: Uint8Array) =>
      void seen.push(`write ${path} ${position} ${text(what)}`),
    truncated: (path: string, size: number) => void seen.push(`truncate ${path} ${size}`),
    synced: (path: string) => void seen.push(`sync ${path}`),
    directorySynced: (path: string) => void seen.push(`sync directory ${path}`),
    renamed: (from: string, to: string) => void seen.push(`rename ${from} ${to}`),
    removed: (path: string) => void seen.push(`remove ${path}`),
    deceived: (how: string, path: string) => void seen.push(`${how} ${path}`),
    crashed: () => void seen.push("crash"),
  };
  return { seen, observer };
}

async function withFile(): Promise<{
  readonly files: SimFileSystem;
  readonly file: Awaited<ReturnType<SimFileSystem["open"]>>;
}> {
  const files = new SimFileSystem({ random: new SeededRandom(4n) });
  await files.makeDirectory("/d");
  const file = await files.open("/d/f", "create");
  file.writeSync([bytes("first")], 0);
  await file.datasync();
  await files.syncDirectory("/d");
  await files.syncDirectory("/");
  return { files, file };
}

test("SimFileSystem.crash: keep-all is a killed process, drop-all a power cut without luck", async () => {
  const killed = await overwritten(1n);
  killed.crash("keep-all");
  assert.deepEqual(killed.contents("/f"), two);
  const cut = await overwritten(1n);
  cut.crash("drop-all");
  assert.deepEqual(cut.contents("/f"), one);
});

test("SimFileSystem.crash: random damage shows whole, lost, torn at bytes, torn at sectors", async () => {
  const seen = new Set<string>();
  for (let seed = 0n; seed < 200n; seed++) {
    const files = await overwritten(seed);
    files.crash();
    const bytes = files.contents("/f");
    const changes = [...bytes.keys()].filter((i) => i > 0 && bytes[i] !== bytes[i - 1]);
    if (changes.length === 0) seen.add(bytes[0] === 1 ? "lost" : "whole");
    else if (changes.every((at) => at % 512 === 0)) seen.add("sectors");
    else if (changes.length === 1) seen.add("prefix");
    else seen.add("impossible");
  }
  assert.deepEqual([...seen].sort(), ["lost", "prefix", "sectors", "whole"]);
});

test("SimFileSystem.crash: names vanish without a directory sync, synced data with them", async () => {
  const files = new SimFileSystem();
  const file = await files.open("/new", "create");
  file.writeSync([one], 0);
  await file.datasync();
  files.crash("drop-all");
  assert.deepEqual(await files.list("/"), []);
});

test("SimFileSystem.crash: an un-synced rename is undone, never half done", async () => {
  const outcomes = new Set<string>();
  for (let seed = 0n; seed < 100n; seed++) {
    const files = await overwritten(seed);
    const next = await files.open("/g", "create");
    await next.datasync();
    await files.syncDirectory("/");
    await files.rename("/g", "/f");
    files.crash();
    outcomes.add(`${(await files.list("/")).join()}:${files.contents("/f").length}`);
  }
  assert.deepEqual([...outcomes].sort(), ["f,g:3000", "f:0"]);
});

test("SimFileSystem.crash: what is written while a datasync is under way is not covered by it", async () => {
  const files = await overwritten(1n);
  const file = await files.open("/f", "write");
  const synced = file.datasync();
  file.writeSync([Uint8Array.of(3)], 0);
  await synced;
  files.crash("drop-all");
  assert.deepEqual(files.contents("/f"), two);
});

test("SimFileSystem.crash: handles and locks of the dead process are dead", async () => {
  const files = await overwritten(1n);
  const file = await files.open("/f", "write");
  await files.lock("/f");
  const pending = file.datasync();
  files.crash("drop-all");
  assert.throws(() => {
    file.writeSync([two], 0);
  }, SimCrashedError);
  await assert.rejects(pending, SimCrashedError);
  assert.deepEqual(files.contents("/f"), one);
  assert.ok((await files.lock("/f")) !== undefined);
});

test("SimFileSystem: a failed datasync drops pages, and the next one reports success (B3, C35)", async () => {
  const lost = new Set<number>();
  for (let seed = 0n; seed < 50n; seed++) {
    const files = await overwritten(seed);
    const file = await files.open("/f", "write");
    files.setFaultPolicy(failOnce("datasync", { kind: "error", errno: "EIO" }));
    await assert.rejects(file.datasync(), FileSystemError);
    await file.datasync();
    assert.deepEqual(files.contents("/f"), two, "the cache still shows the lost pages");
    files.crash("keep-all");
    lost.add(files.contents("/f").filter((byte) => byte === 1).length);
  }
  assert.ok(lost.has(3000) && lost.has(0) && lost.size > 5, String([...lost]));
});

test("SimFileSystem: short, lost and misdirected writes", async () => {
  const files = new SimFileSystem();
  const file = await files.open("/f", "create");
  files.setFaultPolicy(failOnce("write", { kind: "short-write", bytes: 2, errno: "ENOSPC" }));
  assert.throws(() => {
    file.writeSync([one], 0);
  }, /Cannot write "\/f": ENOSPC/);
  assert.deepEqual(files.contents("/f"), one.subarray(0, 2));
  files.setFaultPolicy(failOnce("write", { kind: "lost-write" }));
  file.writeSync([two], 0);
  assert.deepEqual(files.contents("/f"), one.subarray(0, 2));
  files.setFaultPolicy(failOnce("write", { kind: "misdirected-write", position: 1 }));
  file.writeSync([two.subarray(0, 2)], 0);
  assert.deepEqual(files.contents("/f"), Uint8Array.of(1, 2, 2));
});

test("SimFileSystem: a full disk refuses, and takes data again when space returns (B5)", async () => {
  const files = new SimFileSystem({ capacityBytes: 8192 });
  const file = await files.open("/f", "create");
  file.writeSync([new Uint8Array(8000)], 0);
  assert.throws(() => {
    file.writeSync([new Uint8Array(1000)], 8000);
  }, /ENOSPC/);
  await file.truncate(1 << 20);
  const other = await files.open("/g", "create");
  assert.throws(() => {
    other.writeSync([one], 0);
  }, /ENOSPC/);
  await files.remove("/f");
  other.writeSync([one], 0);
  files.setCapacity(0);
  assert.throws(() => {
    other.writeSync([one], 4096);
  }, /ENOSPC/);
});

test("SimFileSystem: a crash before or after an operation decides whether it took place", async () => {
  for (const when of ["before", "after"] as const) {
    const files = await overwritten(1n);
    files.setFaultPolicy(failOnce("remove", { kind: "crash", when, damage: "keep-all" }));
    await assert.rejects(files.remove("/f"), SimCrashedError);
    assert.equal((await files.list("/")).length, when === "before" ? 1 : 0);
  }
});

test("SimFileSystem: the same seed leaves the same disk", async () => {
  const damage = async (): Promise<string> => {
    const files = await overwritten(77n);
    files.crash();
    return Buffer.from(files.contents("/f")).toString("hex");
  };
  assert.equal(await damage(), await damage());
});

test("SimFileObserver sees everything under the name that files have now", async () => {
  const { files, file } = await withFile();
  const { seen, observer } = record();
  const end = files.addObserver(observer);
  file.writeSync([bytes("sec"), bytes("ond")], 5);
  await files.rename("/d/f", "/d/g");
  file.writeSync([bytes("third")], 11);
  await file.datasync();
  await files.rename("/d", "/e");
  await file.truncate(3);
  await files.syncDirectory("/e");
  await files.remove("/e/g");
  file.writeSync([bytes("nameless")], 0);
  await files.removeDirectory("/e");
  files.crash("drop-all");
  end();
  files.crash("drop-all");
  assert.deepEqual(seen, [
    "write /d/f 5 second",
    "rename /d/f /d/g",
    "write /d/g 11 third",
    "sync /d/g",
    "rename /d /e",
    "truncate /e/g 3",
    "sync directory /e",
    "remove /e/g",
    "remove /e",
    "crash",
  ]);
});

test("SimFileObserver is told of each deception (D3)", async () => {
  const { files, file } = await withFile();
  const { seen, observer } = record();
  files.addObserver(observer);
  files.setFaultPolicy(failOnce("datasync", { kind: "lying-sync" }));
  await file.datasync();
  files.setFaultPolicy(failOnce("sync-directory", { kind: "lying-sync" }));
  await files.syncDirectory("/d");
  files.setFaultPolicy(failOnce("write", { kind: "lost-write" }));
  file.writeSync([bytes("x")], 0);
  files.setFaultPolicy(failOnce("write", { kind: "misdirected-write", position: 9 }));
  file.writeSync([bytes("y")], 0);
  files.flipBit("/d/f", 0);
  files.restore(files.image());
  assert.deepEqual(seen, [
    "lying-sync /d/f",
    "lying-sync /d",
    "lost-write /d/f",
    "write /d/f 9 y",
    "misdirected-write /d/f",
    "bit-flip /d/f",
    "restored /",
  ]);
});

test("SimFileSystem.isDurable follows syncs of data and of names", async () => {
  const { files, file } = await withFile();
  const is = (what: string, position: number, path = "/d/f"): boolean =>
    files.isDurable(path, position, bytes(what));
  assert.ok(is("first", 0));
  assert.ok(!is("first!", 0), "beyond the end");
  file.writeSync([bytes("second")], 5);
  assert.ok(!is("second", 5));
  await file.datasync();
  assert.ok(is("firstsecond", 0));
  await files.rename("/d/f", "/d/g");
  assert.ok(is("first", 0), "the platters know the old name");
  assert.ok(!is("first", 0, "/d/g"));
  assert.ok(!files.isNameDurable("/d/g"));
  await files.syncDirectory("/d");
  assert.ok(is("first", 0, "/d/g"));
  assert.ok(files.isNameDurable("/d/g"));
  assert.ok(!is("first", 0));
});

test("SimFileSystem.restore: images bring back what was there, names included, and leave the image as it is", async () => {
  const { files, file } = await withFile();
  file.writeSync([bytes("unsynced")], 0);
  const image = files.image();
  file.writeSync([bytes("later")], 0);
  await files.remove("/d/f");
  await (await files.open("/d/new", "create")).close();
  for (let i = 0; i < 2; i++) {
    files.restore(image);
    files.crash("drop-all");
    assert.deepEqual(await files.list("/d"), ["f"]);
    assert.equal(text(files.contents("/d/f")), "unsynced");
    const again = await files.open("/d/f", "write");
    again.writeSync([bytes("changed")], 0);
    await again.datasync();
  }
  assert.throws(() => file.writeSync([bytes("ghost")], 0), /crashed/);
});
