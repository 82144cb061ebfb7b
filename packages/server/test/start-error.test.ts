import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { ListenError } from "@quorate/grpc";
import { FileSystemError, noopLogger } from "@quorate/platform";
import { freePorts } from "../../../test/support/free-port.ts";
import { loadOptions } from "../src/config/load.ts";
import { settingsByOrigin } from "../src/config/settings-log.ts";
import { tryToListen } from "../src/listen-address.ts";
import { DirectoryInUseError } from "../../member/src/storage.ts";
import { startServer } from "../src/server.ts";
import { commandName, remedyFor } from "../src/start-error.ts";

const scratch = await mkdtemp(join(tmpdir(), "quorate-start-"));
after(() => rm(scratch, { recursive: true }));

async function load(args: readonly string[], environment: Record<string, string> = {}) {
  const loaded = await loadOptions(args, environment);
  assert.ok(loaded.kind === "run", JSON.stringify(loaded));
  return loaded;
}

async function hold(ports: readonly number[]): Promise<Disposable> {
  const servers = ports.map((port) => createServer().listen(port, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  return { [Symbol.dispose]: () => servers.forEach((server) => server.close()) };
}

test("the start of a second store suggests a complete command that works", async () => {
  const [client = 0, peer = 0] = await freePorts(2);
  const directory = join(scratch, "a store");
  await mkdir(directory);
  const environment = { ETCD_LISTEN_PEER_URLS: `http://127.0.0.1:${peer}` };
  const flags = [`--listen-client-urls=http://127.0.0.1:${client}`, `--data-dir=${directory}`];
  const start = { ...(await load([...flags, "--name=one"], environment)), command: "quorate" };
  using _ = await hold([client, peer]);
  const remedy = await remedyFor(new DirectoryInUseError("data-dir", directory), start);
  const [, variable = "", rest = ""] =
    /^; start beside it with: ETCD_LISTEN_PEER_URLS=(\S+) quorate (.*)$/.exec(remedy) ?? [];
  assert.match(rest, /--name=one/);
  assert.ok(
    rest.includes(`'--data-dir=${directory}-2'`) || rest.includes(`'${directory}-2'`),
    rest,
  );
  const words = rest.match(/--[\w-]+=(?:'[^']*'|\S+)/g)?.map((word) => word.replaceAll("'", ""));
  const { options } = await load(words ?? [], { ETCD_LISTEN_PEER_URLS: variable });
  await tryToListen([...options.member.listenPeerUrls, ...options.member.listenClientUrls]);
  assert.deepEqual(options.member.advertiseClientUrls, options.member.listenClientUrls);
  assert.deepEqual(options.member.advertisePeerUrls, options.member.listenPeerUrls);
});

test("one of several members, and one with a configuration file, names the settings to change", async () => {
  const [client = 0, peer = 0] = await freePorts(2);
  using _ = await hold([client]);
  const urls = {
    "listen-client-urls": `http://127.0.0.1:${client}`,
    "listen-peer-urls": `http://127.0.0.1:${peer}`,
  };
  const path = join(scratch, "one.yaml");
  await writeFile(
    path,
    Object.entries(urls)
      .map(([name, url]) => `${name}: ${url}\n`)
      .join(""),
  );
  const taken = new ListenError(`127.0.0.1:${client}`, "EADDRINUSE");
  const cluster = `default=http://127.0.0.1:${peer},two=http://10.0.0.2:2380`;
  for (const [args, remedy] of [
    [[`--config-file=${path}`], `; choose another with ${path}:1: listen-client-urls`],
    [
      [
        ...Object.entries(urls).map(([name, url]) => `--${name}=${url}`),
        `--initial-cluster=${cluster}`,
      ],
      "; choose another with --listen-client-urls",
    ],
  ] as const) {
    assert.equal(await remedyFor(taken, { ...(await load(args)), command: "quorate" }), remedy);
  }
  const start = { ...(await load(["--wal-dir=/log"])), command: "quorate" };
  assert.match(
    await remedyFor(new FileSystemError("make directory", "/log", "EACCES"), start),
    /^; choose a directory that this user may write, with --wal-dir$/,
  );
  assert.equal(await remedyFor(new Error("other"), start), "");
});

test("a suggested command begins as it was typed", () => {
  assert.equal(commandName({ npm_lifecycle_event: "start" }, "/x/main.js"), "npm start --");
  assert.equal(commandName({ npm_lifecycle_event: "npx" }, "/x/quorate"), "npx quorate");
  assert.equal(commandName({}, "/usr/bin/quorate"), "/usr/bin/quorate");
  assert.equal(commandName({}, "/usr/lib/quorate/dist/bin/quorate.js"), "/usr/bin/quorate");
  assert.equal(commandName({}, join(process.cwd(), "dist/main.js")), "node dist/main.js");
});

const foreignLogs: ReadonlyArray<readonly [name: string, says: RegExp]> = [
  ["lost+found", /"[^"]+wal": it is a mount point; expected a directory below it$/],
  ["0000000000000000-0000000000000000.wal", /it is etcd's, which is not read; take a snapshot/],
];
for (const [name, says] of foreignLogs) {
  test(`what is in the directory of the log is named: ${name}`, async () => {
    const directory = await mkdtemp(join(scratch, "foreign-"));
    await mkdir(join(directory, "wal"));
    await writeFile(join(directory, "wal", name), "x".repeat(8_192));
    const urls = [
      "--listen-client-urls=http://127.0.0.1:0",
      "--listen-peer-urls=http://127.0.0.1:0",
    ];
    const { options } = await load([
      ...[`--data-dir=${directory}/data`, `--wal-dir=${directory}/wal`, ...urls],
      "--advertise-client-urls=http://127.0.0.1:2379",
    ]);
    const events = { onFatal: () => undefined, onRemoved: () => undefined };
    await assert.rejects(startServer(options, noopLogger, events), { message: says });
  });
}

test("the log lists each setting in force and its origin", async () => {
  const path = join(scratch, "settings.yaml");
  await writeFile(path, "name: one\nheartbeat-interval: 50\npre-vote: no\n");
  const shownOf = async (args: readonly string[], environment?: Record<string, string>) => {
    return settingsByOrigin((await load(args, environment)).settings);
  };
  const [file, defaults] = await shownOf([`--config-file=${path}`]);
  assert.deepEqual(file, {
    ...{ from: path, name: "one", "heartbeat-interval": 50, "pre-vote": false },
  });
  assert.deepEqual(
    [defaults?.["from"], defaults?.["data-dir"], defaults?.["snapshot-catchup-entries"]],
    ["default", "one.etcd", 5_000],
  );
  const [typed, variables] = await shownOf(["--name=two", "--quota-backend-bytes=1GiB"], {
    ETCD_LOG_LEVEL: "warn",
  });
  assert.deepEqual(typed, { from: "command line", name: "two", "quota-backend-bytes": "1GiB" });
  assert.deepEqual(variables, { from: "environment", "log-level": "warn" });
});
