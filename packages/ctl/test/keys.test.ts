/**
 * What the commands for keys do beyond etcdctl, with which `interop/etcdctl.test.ts` compares them.
 */
import assert from "node:assert/strict";
import { readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { type Client, connect, type DeleteResult, op } from "@quorate/client";
import {
  type MemberInProcess,
  startMemberInProcess,
} from "../../../test/support/member-in-process.ts";
import { quote, unquote } from "../src/keys/go-string.ts";
import { atStore } from "./at-store.ts";

let member: MemberInProcess;
let client: Client;
const { run, ok } = atStore(() => member.endpoint);
const allBytes = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte));

before(async () => {
  // The limit is below import's first batch size.
  member = await startMemberInProcess(["--max-txn-ops=100"]);
  client = connect({ endpoints: member.endpoint, defaultDeadlineMillis: 120_000 });
});
after(async () => {
  client.close();
  await member[Symbol.asyncDispose]();
});

async function fill(prefix: string, count: number): Promise<string[]> {
  const keys = Array.from(
    { length: count },
    (_, index) => `${prefix}${String(index).padStart(4, "0")}`,
  );
  for (let at = 0; at < count; at += 100) {
    await client
      .txn()
      .then(...keys.slice(at, at + 100).map((key) => op.put(key, "v")))
      .commit();
  }
  return keys;
}

async function stored(prefix: string): Promise<string[]> {
  return (await client.getAll({ prefix })).kvs.map(
    ({ key, value }) => `${quote(key)}=${quote(value)}`,
  );
}

test("a value is exact in a pipe, and escaped on a terminal", async () => {
  await ok("put bytes", { input: allBytes });
  const chunks: Buffer[] = [];
  await ok("get bytes --raw", { onOutput: (data) => chunks.push(data) });
  assert.deepEqual(Buffer.concat(chunks), allBytes);
  await ok("put title", {
    input: Buffer.concat([Buffer.from("\u001b]0;é\r\u009b"), Buffer.of(0x9b)]),
  });
  assert.equal(await ok("get title", { typed: [] }), "title\n\\u001b]0;é\\u000d\\u009b\\x9b\n");
  assert.equal((await run("get missing --raw")).code, 1);
});

test("a range of several pages is read at one revision, up to the limit", async () => {
  const keys = await fill("page/", 2100);
  const pending: Array<Promise<DeleteResult>> = [];
  // This write is sent before the second page is requested.
  const onOutput = (): void => void pending.push(client.delete("page/2099"));
  assert.equal(
    await ok("get page/ --prefix --keys-only", { onOutput }),
    keys.map((key) => `${key}\n\n`).join(""),
  );
  const [deletion] = await Promise.all(pending);
  const earlier = `get page/ --prefix --keys-only --rev ${Number(deletion?.revision) - 1}`;
  assert.match(await ok(earlier), /page\/2099\n\n$/);
  for (const [limit, length, more] of [
    [1000, 1000, true],
    [1500, 1500, true],
    [2099, 2099, undefined],
    [0, 2099, undefined],
  ]) {
    const found = JSON.parse(await ok(`get page/ --prefix --limit ${limit} -w=json`));
    assert.deepEqual([found.kvs.length, found.more, found.count], [length, more, 2099]);
  }
  assert.equal(await ok("get page/ --prefix --count-only"), "2099\n");
});

test("del asks on a terminal before it deletes a range, and a script needs --yes for all keys", async () => {
  await fill("del/", 7);
  const declined = await run("del del/ --prefix", { typed: [""] });
  assert.equal(declined.code, 1);
  assert.match(declined.stderr, /^This deletes 7 keys:\n {2}"del\/0000"\n[^]*Nothing was changed/);
  for (const refused of [
    await run(["del", "", "--prefix"]),
    await run("txn", { input: '\ndel "" --from-key\n\n\n' }),
  ]) {
    assert.equal(refused.code, 128);
    assert.match(refused.stderr, /add --yes/);
  }
  assert.equal(await ok("del del/0000 del/0002", { typed: ["y"] }), "2\n");
  assert.equal(await ok("del del/0002 del/0003 --yes", { typed: [] }), "1\n");
  assert.equal(await ok("del del/ --prefix"), "4\n");
});

test("export and import bring back every byte of an earlier revision", async () => {
  await fill("copy/", 250);
  await client.put(Buffer.concat([Buffer.from("copy/"), allBytes]), allBytes);
  const { revision } = await client.put("copy/text", "\ufeffé\u2028\u001b\r\n");
  const original = await stored("copy/");
  await client.delete({ prefix: "copy/" });
  const file = join(member.directory, "copy.jsonl");
  await ok(`export copy/ --rev ${revision} -f ${file}`);
  assert.equal((await stat(file)).mode & 0o777, 0o600);
  assert.equal(await ok(`export copy/ --rev ${revision}`), await readFile(file, "utf8"));
  assert.equal(
    await ok(`import ${file}`),
    "Created 252 keys, replaced 0, deleted 0; 0 unchanged.\n",
  );
  assert.deepEqual(await stored("copy/"), original);
});

test("restore brings back a prefix from a revision, a backup and old data, and spares later writes, leases and revoked tokens", async () => {
  const { id: lease } = await client.lease.grant(600);
  const file = join(member.directory, "back.db");
  const folder = join(member.directory, "old-1");
  for (const kind of ["rev", "backup", "old-data"] as const) {
    for (const key of ["back/gone", "back/a", "back/b", "back/acl/tokens/t", "backless"])
      await client.put(key, "old");
    await client.delete("back/gone");
    const revokedId = "00000000-0000-0000-0000-00000000000a";
    await client.put(`back/acl/tokens/${revokedId}`, "{}");
    await client.put("back/acl/secrets/hash", revokedId);
    const { revision } = await client.put("back/lock", "", { lease });
    if (kind !== "rev") await ok(`snapshot save ${file}`);
    if (kind === "old-data") await ok(`snapshot restore ${file} --data-dir ${folder}`);
    const source = `--${kind} ${{ rev: revision, backup: file, "old-data": `${folder}/member` }[kind]}`;
    await client.delete({ prefix: "back" });
    await client.put("back/b", "new");
    const { code, stderr } = await run(`restore back/ ${source}`);
    assert.equal(code, 128);
    assert.match(stderr, /create {2}token {3}"back\/acl\/tokens\/t"\nkeep {4}key {5}"back\/b"/);
    await ok(`restore back/ ${source} --yes`);
    const back = ['"back/a"="old"', '"back/acl/tokens/t"="old"', '"back/b"="new"'];
    assert.deepEqual(await stored("back"), back);
  }
  await ok(`restore back/ --backup ${file} --overwrite --leases attach --yes`);
  assert.equal((await client.get("back/b"))?.text(), "old");
  assert.equal((await client.get("back/lock"))?.lease, lease);
  assert.match((await run(`restore typo/ --backup ${file}`)).stderr, /no key with this prefix/);
});

test("import previews, and replaces or deletes only when it is told to", async () => {
  for (const key of ["a", "b", "c", "in/x"]) await client.put(`plan/${key}`, "old");
  const input = await ok("export plan/");
  await client.delete("plan/a");
  for (const key of ["b", "d", "in/y"]) await client.put(`plan/${key}`, "new");
  assert.equal(
    await ok("import - --prune --dry-run", { input }),
    'delete  "plan/d"\ndelete  "plan/in/y"\nreplace "plan/b"\ncreate  "plan/a"\nThis would create 1 key, replace 1 and delete 2; 2 unchanged.\n',
  );
  assert.equal((await run("import -", { input })).code, 128);
  assert.match(await ok("import - --keep-existing", { input }), /^Created 1 key, .* 1 kept/);
  assert.match(await ok("import - plan/in/ --prune --yes", { input }), /replaced 0, deleted 1;/);
  assert.match(await ok("import - --yes", { input }), /replaced 1, deleted 0;/);
  assert.deepEqual(await stored("plan/"), [
    '"plan/a"="old"',
    '"plan/b"="old"',
    '"plan/c"="old"',
    '"plan/d"="new"',
    '"plan/in/x"="old"',
  ]);
});

test("import does not overwrite what has changed since its preview", async () => {
  await client.put("race", "exported");
  const input = await ok("export race");
  await client.put("race", "previewed");
  const respond = async (): Promise<string> => client.put("race", "later").then(() => "y");
  const { code, stderr } = await run("import -", { input, typed: [respond] });
  assert.equal(code, 1);
  assert.match(
    stderr,
    /Stopped after 0 of 1 change\..*\nCannot import: somebody has changed "race"/,
  );
  assert.equal((await client.get("race"))?.text(), "later");
});

test("import gives a key its lease again, and leaves it out if the lease has ended", async () => {
  const { id } = await client.lease.grant(600);
  await client.put("leased", "v", { lease: id });
  const input = await ok("export leased");
  await client.delete("leased");
  await ok("import -", { input });
  assert.equal((await client.get("leased"))?.lease, id);
  await client.lease.revoke(id);
  assert.match((await run("import -", { input })).stderr, /^Left out: 1 key/);
  assert.equal(await client.get("leased"), undefined);
  await ok("import - --without-leases", { input });
  assert.equal((await client.get("leased"))?.lease, 0n);
});

test("tree shows folders with their numbers of keys", async () => {
  for (const key of ["a", "a-b", "a/x", "a/y/z", "b\nc"]) await client.put(`/tree/${key}`, "");
  assert.equal(
    await ok("tree /tree/"),
    "/tree/ (5 keys)\n├── a\n├── a-b\n├── a/ (2)\n│   ├── x\n│   └── y/ (1)\n│       └── z\n└── b\\nc\n",
  );
  assert.equal(await ok("tree /tr --depth 1"), "/ (5 keys)\n└── tree/ (5)\n");
});

test("watch runs a command for each change, and ends when that fails or history is gone", async () => {
  const { revision } = await client.put("watched", "a\nb");
  await client.delete("watched");
  const log = join(member.directory, "watch.log");
  const script = `printf '%s\\n' "$ETCD_WATCH_REVISION $ETCD_WATCH_KEY $ETCD_WATCH_VALUE" >> ${log}; [ $ETCD_WATCH_EVENT_TYPE = '"PUT"' ]`;
  const { code, stdout } = await run([
    "watch",
    "watched",
    `--rev=${revision}`,
    "--",
    "sh",
    "-c",
    script,
  ]);
  assert.deepEqual([code, stdout], [1, "PUT\nwatched\na\nb\nDELETE\nwatched\n\n"]);
  assert.equal(
    await readFile(log, "utf8"),
    `${revision} "watched" "a\\nb"\n${revision + 1} "watched" ""\n`,
  );
  await client.compact(revision + 1);
  assert.equal((await run(`watch watched --rev ${revision}`)).code, 5);
});

test("unquote reads what quote writes", () => {
  for (const bytes of [allBytes, Buffer.from("é\u00a0\u{1f600}\u{e0001}")])
    assert.deepEqual(unquote(quote(bytes)), bytes);
});

const head = '{"export":1,"prefix":"bad/"}\n{"key":"bad/a","value":""}\n';
const mistakes: ReadonlyArray<
  readonly [line: string, input: string, code: number, problem: RegExp]
> = [
  ["get a b --prefix", "", 128, /only one of END/],
  ["get a --prefix --count-only --min-mod-rev 3", "", 128, /counts the whole range/],
  ["put bad/a", "", 128, /standard input is empty/],
  ["put bad/a \ufffd", "", 128, /not UTF-8/],
  ["put bad/a", "x".repeat(3_000_000), 4, /larger than/],
  ["put bad/a b -w fields", "", 128, /expected table, json, yaml/],
  ["import -", head, 3, /:2: the export is cut off/],
  ["import -", `${head}{"count":2}`, 3, /:3: the count is wrong/],
  ["import -", `${head}{"key":"bad/b","valueBase64":"a?"}`, 3, /:3: expected a text in "value"/],
  ["import -", `${head}{"key":"other","value":""}`, 3, /:3: the key lacks the prefix/],
  ["import -", `${head}{"key":"bad/a","value":"b"}`, 3, /:3: an earlier line has the same key/],
  ["import - other/", `${head}{"count":1}`, 128, /only keys that begin with "bad\/"/],
  ["txn", "\nput bad/a b\n", 3, /1 of its 3 parts/],
  ["txn", '\nput bad/a "b\n\n\n', 3, /:2: a quote is not closed/],
  ["txn", 'mod("a") > "x"\n\nput bad/a b\n\n\n', 3, /:1: "x" is no whole number/],
];
for (const [line, input, code, problem] of mistakes) {
  test(`${line} writes nothing, and says ${problem}`, async () => {
    const outcome = await run(line, { input });
    assert.match(outcome.stderr, problem);
    assert.deepEqual([outcome.code, await stored("bad/")], [code, []]);
  });
}
