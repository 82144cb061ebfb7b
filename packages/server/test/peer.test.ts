/** The connections between members, on real sockets and a clock that the tests advance. */
import { FrameKind } from "@quorate/member";
import assert from "node:assert/strict";
import dns from "node:dns";
import { once } from "node:events";
import { connect, createServer, type AddressInfo, type LookupFunction } from "node:net";
import type { Socket } from "node:net";
import { test, type TestContext } from "node:test";
import { NodeClock, NodeRandom, NodeTimers, noopLogger } from "@quorate/platform";
import { SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { toMemberId } from "@quorate/raft";
import { loadOptions } from "../src/config/load.ts";
import { checkMajorityIsLost, identify } from "../src/join.ts";
import { PeerDirectory } from "../../member/src/membership/peer-directory.ts";
import { encodeClusterDescription } from "../src/peer/cluster-request.ts";
import { encodeFrame, FrameReader } from "../src/peer/frame.ts";
import {
  encodeHello,
  encodePayload,
  peerProtocolVersion,
  type Hello,
} from "../src/peer/handshake.ts";
import { findOwnAddress } from "../src/peer/own-address.ts";
import { defaultPeerLinkOptions, PeerLink } from "../src/peer/peer-link.ts";
import { PeerListener } from "../src/peer/peer-listener.ts";
import { PeerReports } from "../src/peer/peer-reports.ts";
import type { IncomingSnapshot, PeerHandler } from "../../member/src/peer-transport.ts";
import { ReleaseCheck } from "../src/peer/release-check.ts";
import { streamSnapshot } from "../src/peer/snapshot-sender.ts";
import { PeerSockets } from "../src/peer/peer-sockets.ts";
import { SocketPeerTransport } from "../src/peer/socket-peer-transport.ts";

const messagesHello: Hello = {
  ...{ protocol: peerProtocolVersion, clusterId: 1n, from: toMemberId(2n), to: toMemberId(3n) },
  ...{ purpose: "messages", peerUrls: [] },
};
const snapshotHello: Hello = { ...messagesHello, purpose: "snapshot" };
const nothing = (): void => undefined;
const noBytes = new Uint8Array(0);
const nodeSurroundings = {
  ...{ clock: new NodeClock(), random: new NodeRandom(), logger: noopLogger },
};
const nodeRuntime = { ...nodeSurroundings, timers: new NodeTimers() };

function send(socket: Socket, kind: FrameKind, payload: Uint8Array = noBytes): void {
  for (const part of encodeFrame(kind, [payload])) socket.write(part);
}

/** Starts a fake peer and returns its URL. */
async function listen(context: TestContext, onSocket: (socket: Socket) => void): Promise<string> {
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    sockets.push(socket.on("error", nothing));
    onSocket(socket);
  }).listen(0, "127.0.0.1");
  context.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Connects to a member, and sends a hello if one is given. */
function dial(context: TestContext, port: number, hello?: Hello): Socket {
  const socket = connect(port, "127.0.0.1").on("error", nothing);
  context.after(() => socket.destroy());
  if (hello !== undefined) send(socket, FrameKind.hello, encodeHello(hello));
  return socket;
}

/** Resolves names to this machine, but only when the test allows it. */
function holdNames(context: TestContext): (() => void)[] {
  const answers: (() => void)[] = [];
  context.mock.method(dns, "lookup", (...[, , answer]: Parameters<LookupFunction>) => {
    answers.push(() => answer(null, [{ address: "127.0.0.1", family: 4 }]));
  });
  return answers;
}

const reports = new PeerReports({ ...nodeSurroundings, nameOf: String });

const handler: PeerHandler = {
  admit: () => "known",
  describe: () => Promise.reject(new Error("not expected")),
  ...{ onFrame: nothing, onConnected: nothing, onDisconnected: nothing, onRemoved: nothing },
  openSnapshot: () => undefined,
};

/** Starts a listener on a clock that the test advances, and records the received snapshot. */
async function startListener(
  context: TestContext,
  sink: Partial<IncomingSnapshot> = {},
  host = "127.0.0.1",
): Promise<{ readonly scheduler: SimScheduler; readonly port: number }> {
  const done = (): Promise<void> => Promise.resolve();
  const openSnapshot = (): IncomingSnapshot => {
    return { begin: done, write: done, finish: done, abort: done, ...sink };
  };
  const scheduler = new SimScheduler();
  const listener = new PeerListener(
    {
      ...{ clusterId: 1n, memberId: toMemberId(3n), maxConnections: 8 },
      ...{ handshakeTimeoutMillis: 5_000, maxSilenceMillis: 10_000 },
    },
    {
      ...{ timers: new SimTimers(scheduler), logger: noopLogger, onReceived: nothing, reports },
      peerSockets: new PeerSockets(),
      releaseCheck: new ReleaseCheck(new PeerSockets(), nodeRuntime),
      handler: { ...handler, openSnapshot },
    },
  );
  context.after(() => listener.close());
  return { scheduler, port: await listener.listen(`http://${host}:0`) };
}

/** Sends a snapshot in chunks of ten bytes. */
function sendState(
  url: string,
  chunks: AsyncIterable<Uint8Array>,
  maxSilenceMillis = 60_000,
): Promise<void> {
  const snapshot = { message: Buffer.alloc(1), sizeBytes: 20, chunks };
  const { signal } = new AbortController();
  return streamSnapshot(snapshotHello, url, snapshot, {
    signal,
    onSent: nothing,
    maxSilenceMillis,
  });
}

async function* oneChunk(): AsyncGenerator<Uint8Array> {
  yield await Promise.resolve(Buffer.alloc(10));
}

test("streamSnapshot fails if the receiver disconnects, is silent or refuses", async (context) => {
  let isGone = false;
  const leaving = await listen(context, (socket) => {
    send(socket, FrameKind.welcome);
    socket.once("data", () => setImmediate(() => socket.destroy()));
    socket.once("close", () => (isGone = true));
  });
  async function* chunks(): AsyncGenerator<Uint8Array> {
    yield Buffer.alloc(10);
    // Longer than the receiver lives: the next write finds a socket that has closed already.
    while (!isGone) await new Promise(setImmediate);
    for (let turn = 0; turn < 50; turn += 1) await new Promise(setImmediate);
    yield Buffer.alloc(10);
  }
  await assert.rejects(sendState(leaving, chunks()));
  const silent = await listen(context, (socket) => {
    send(socket, FrameKind.welcome);
    socket.resume();
  });
  await assert.rejects(sendState(silent, oneChunk(), 100), /peer does not respond/);
  const finish = (): Promise<void> => Promise.reject(new Error("row 7 is damaged"));
  const { port } = await startListener(context, { finish });
  const refused = sendState(`http://127.0.0.1:${port}`, oneChunk());
  await assert.rejects(refused, /Snapshot was refused: row 7 is damaged/);
});

test("a snapshot ends with a CRC that must match", async (context) => {
  const finish = context.mock.fn(() => Promise.resolve());
  const { port } = await startListener(context, { finish });
  await sendState(`http://127.0.0.1:${port}`, oneChunk());
  const socket = dial(context, port, snapshotHello);
  await once(socket, "data");
  send(socket, FrameKind.snapshotChunk, Buffer.alloc(10));
  send(socket, FrameKind.snapshotEnd, Buffer.alloc(4));
  const verdict = await new Promise<string>((resolve) => {
    const reader = new FrameReader((kind, payload) => {
      if (kind !== FrameKind.pong) resolve(`${kind} ${Buffer.from(payload).toString()}`);
    });
    socket.on("data", (chunk: Buffer) => reader.push(chunk)).on("close", () => resolve("closed"));
  });
  assert.match(verdict, /not what the sender sent/);
  assert.equal(finish.mock.callCount(), 1);
});

test("a peer that names a release before the previous one is refused", async (context) => {
  const { port } = await startListener(context);
  const responseTo = async (release: string | undefined): Promise<string> =>
    String(await once(dial(context, port, { ...messagesHello, release }), "data"));
  assert.match(await responseTo("0.5.9"), /runs 0\.5\.9: a rolling upgrade goes from the previous/);
  for (const release of ["0.6.0", "0.10.0", "1.0.0-rc.1", undefined])
    assert.match(await responseTo(release), /"release":/);
});

test("a peer that names no release is judged by how it welcomes a snapshot", async (context) => {
  let nowMillis = 0;
  const clock = { monotonicMillis: () => nowMillis, wallMillis: () => nowMillis };
  const check = new ReleaseCheck(new PeerSockets(), { ...nodeRuntime, clock });
  const judge = async (kind: FrameKind, payload?: Uint8Array): Promise<string | undefined> => {
    const url = await listen(context, (socket) => send(socket.resume(), kind, payload));
    await check.ask(messagesHello, url);
    return check.refusalOf(messagesHello.to, undefined)?.message;
  };
  assert.equal(await judge(FrameKind.refusal), undefined, "a busy peer is let in");
  assert.match((await judge(FrameKind.welcome)) ?? "", /runs a release before 0\.6\.0/);
  assert.equal(check.refusalOf(messagesHello.to, "0.7.0"), undefined, "it was upgraded");
  nowMillis += 5_000;
  assert.equal(await judge(FrameKind.welcome, Uint8Array.of(1)), undefined);
});

test("FrameReader accepts a frame of exactly its limit, and no longer one", () => {
  const kinds: number[] = [];
  const frameOf = (bytes: number) =>
    Buffer.concat(encodeFrame(FrameKind.hello, [new Uint8Array(bytes)]));
  const reader = new FrameReader((kind) => kinds.push(kind), frameOf(10).readUInt32LE());
  reader.push(frameOf(10));
  assert.deepEqual(kinds, [FrameKind.hello]);
  assert.throws(() => reader.push(frameOf(11)), /Cannot read peer frame: length is/);
});

test("PeerListener sends pongs while it receives a snapshot, however slow its disk is", async (context) => {
  const begin = (): Promise<void> => new Promise(nothing);
  const { scheduler, port } = await startListener(context, { begin });
  const socket = dial(context, port, snapshotHello);
  const kinds: number[] = [];
  const reader = new FrameReader((kind) => kinds.push(kind));
  socket.on("data", (chunk: Buffer) => reader.push(chunk));
  await once(socket, "data");
  send(socket, FrameKind.snapshotBegin, Buffer.alloc(1));
  for (let second = 0; second < 3; second += 1) {
    scheduler.advance(1_000);
    await once(socket, "data");
  }
  const { welcome, pong } = FrameKind;
  assert.deepEqual(kinds, [welcome, pong, pong, pong]);
});

test("PeerListener gives up a snapshot if its sender is silent, or if a part is missing", async (context) => {
  const calls: string[] = [];
  let onAborted: () => void = nothing;
  const { scheduler, port } = await startListener(context, {
    write: () => Promise.reject(new Error(`disk is full ${calls.push("write")}`)),
    finish: () => Promise.resolve(void calls.push("finish")),
    abort: () => Promise.resolve(onAborted()),
  });
  const open = async (): Promise<[Socket, Promise<void>]> => {
    const aborted = new Promise<void>((resolve) => (onAborted = resolve));
    const socket = dial(context, port, snapshotHello);
    await once(socket, "data");
    return [socket.resume(), aborted];
  };
  const [silent, silentAborted] = await open();
  scheduler.advance(5_000);
  assert.equal(silent.destroyed, false, "one half period is not enough");
  scheduler.advance(10_000);
  await Promise.all([once(silent, "close"), silentAborted]);
  const [socket, aborted] = await open();
  // What follows the part arrives with it.
  socket.cork();
  send(socket, FrameKind.snapshotBegin, Buffer.alloc(1));
  send(socket, FrameKind.snapshotChunk, Buffer.alloc(10));
  send(socket, FrameKind.snapshotEnd, Buffer.alloc(32));
  socket.uncork();
  await aborted;
  assert.deepEqual(calls, ["write"]);
});

test("PeerListener accepts connections to 127.0.0.1 even if localhost is ::1 as well", async (context) => {
  context.mock.method(dns, "lookup", (host: string, ...rest: ((...found: unknown[]) => void)[]) => {
    const isName = host === "localhost";
    process.nextTick(rest.at(-1) ?? assert.fail, null, isName ? "::1" : host, isName ? 6 : 4);
  });
  const { port } = await startListener(context, {}, "localhost");
  await once(dial(context, port), "connect");
});

test("PeerListener closes only connections without a hello in time", async (context) => {
  const { scheduler, port } = await startListener(context);
  const known = dial(context, port, messagesHello);
  await once(known, "data");
  const silent = dial(context, port);
  await once(silent, "connect");
  const partial = dial(context, port);
  await once(partial, "connect");
  const [hello = noBytes] = encodeFrame(FrameKind.hello, [encodeHello(messagesHello)]);
  partial.write(hello.subarray(0, -1));
  const long = dial(context, port).resume();
  const head = Buffer.alloc(9);
  head.writeUInt32LE(1024 * 1024, 0);
  long.write(head);
  await once(long, "close");
  // Accepted in this order: when the last has its answer, the time of all runs.
  await once(dial(context, port, messagesHello), "data");
  const closed = [silent, partial].map((socket) => once(socket.resume(), "close"));
  scheduler.advance(4_999);
  send(known, FrameKind.ping, Buffer.alloc(1));
  await once(known, "data");
  assert.deepEqual([silent.destroyed, partial.destroyed], [false, false], "there is time left");
  scheduler.advance(1);
  await Promise.all(closed);
  // A slow peer may be silent for long.
  scheduler.advance(60_000);
  send(known, FrameKind.ping, Buffer.alloc(1));
  await once(known, "data");
});

test("PeerListener refuses connections beyond its limit until there is room", async (context) => {
  const { port } = await startListener(context);
  const greet = async (): Promise<{ readonly socket: Socket; readonly isHeard: boolean }> => {
    const socket = dial(context, port, messagesHello);
    const isHeard = await new Promise<boolean>((resolve) => {
      socket.once("close", () => resolve(false)).once("data", () => resolve(true));
    });
    return { socket, isHeard };
  };
  const first = await greet();
  for (let count = 1; count < 8; count += 1) assert.ok((await greet()).isHeard, `${count}`);
  assert.equal((await greet()).isHeard, false, "the ninth of eight");
  first.socket.destroy();
  // The server hears of it in one of the next turns.
  while (!(await greet()).isHeard);
});

/** A link on a clock that the test advances. */
function linkTo(
  context: TestContext,
  urls: readonly string[],
  timers = new SimTimers(new SimScheduler()),
): { readonly link: PeerLink; readonly connected: Promise<void> } {
  let onConnected: () => void = nothing;
  const connected = new Promise<void>((resolve) => (onConnected = resolve));
  const releaseCheck = new ReleaseCheck(new PeerSockets(), nodeRuntime);
  const runtime = { ...nodeSurroundings, timers, releaseCheck };
  const link = new PeerLink(messagesHello, urls, defaultPeerLinkOptions, runtime, {
    ...{ onConnected: () => onConnected(), onDisconnected: nothing, onRefused: nothing },
    onUnreachable: nothing,
    onTooOld: nothing,
    ...{ onRoundTrip: nothing, onSent: nothing },
  });
  context.after(() => link.close());
  return { link, connected };
}

function welcome(socket: Socket): void {
  socket.once("data", () => send(socket, FrameKind.welcome, encodePayload({ release: "0.7.0" })));
}

test("PeerLink survives an invalid URL, and names that take long to resolve", async (context) => {
  const url = (await listen(context, welcome)).replace("127.0.0.1", "member.example");
  const answers = holdNames(context);
  const scheduler = new SimScheduler();
  const timers = new SimTimers(scheduler);
  const { link, connected } = linkTo(context, ["https://127.0.0.1:1", url], timers);
  while (answers.length === 0) {
    scheduler.advance(defaultPeerLinkOptions.minRetryMillis);
    await new Promise(setImmediate);
  }
  // Where the first of two name servers is dead.
  scheduler.advance(5_000);
  assert.equal(answers.length, 1);
  answers[0]?.();
  await connected;
  assert.equal(link.url, url);
});

test("PeerLink gives up a peer that does not respond, later while frames are queued", async (context) => {
  // Pings wait behind frames: more than any kernel takes for a reader that does not read.
  for (const [megabytes, probes] of [
    [0, 3],
    [48, 9],
  ] as const) {
    const url = await listen(context, (socket) => {
      welcome(socket);
      socket.once("data", () => socket.pause());
    });
    const scheduler = new SimScheduler();
    const { link, connected } = linkTo(context, [url], new SimTimers(scheduler));
    await connected;
    for (let frame = 0; frame < megabytes; frame += 1) {
      link.send(FrameKind.raft, [Buffer.alloc(1 << 20)]);
    }
    for (let turn = 0; turn <= probes; turn += 1) {
      assert.ok(link.connectedSince !== undefined, `${turn} probes with ${megabytes} MB`);
      scheduler.advance(defaultPeerLinkOptions.pingIntervalMillis);
      // What was written is handed to the kernel in later turns.
      for (let step = 0; step < 10; step += 1) await new Promise(setImmediate);
    }
    assert.equal(link.connectedSince, undefined, "TCP alone would wait for many minutes");
  }
});

test("PeerLink reaches a slow peer and keeps its connection, but is quick again once the peer is", async (context) => {
  const sockets: Socket[] = [];
  const url = await listen(context, (socket) => sockets.push(socket));
  const scheduler = new SimScheduler();
  const { link } = linkTo(context, [url], new SimTimers(scheduler));
  const settle = async (): Promise<void> => {
    for (let step = 0; step < 10; step += 1) await new Promise(setImmediate);
  };
  const wait = async (millis: number): Promise<void> => {
    for (let left = millis; left > 0; left -= 100)
      await settle().then(() => scheduler.advance(100));
  };
  const welcomed = new Set<Socket>();
  /** The peer responds at the end of each turn of its event loop. */
  const playTurns = async (count: number, millis: number): Promise<void> => {
    for (let turn = 0; turn < count; turn += 1) {
      await wait(millis);
      const socket = sockets.at(-1) ?? assert.fail("no connection");
      if (welcomed.has(socket)) send(socket, FrameKind.pong);
      else send(socket, FrameKind.welcome, encodePayload({ release: "0.7.0" }));
      welcomed.add(socket);
      await settle();
    }
  };
  await playTurns(1, 7_000);
  const { connectedSince } = link;
  assert.notEqual(connectedSince, undefined);
  await playTurns(2, 12_000);
  await playTurns(12, 500);
  assert.equal(link.connectedSince, connectedSince);
  await wait(3_000);
  assert.equal(link.connectedSince, undefined);
});

test("members and unknown peers are dialled at the address that they announced last", async (context) => {
  const memberId = toMemberId(1n);
  const runtime = { ...nodeSurroundings, timers: new NodeTimers() };
  const transport: SocketPeerTransport = new SocketPeerTransport(
    { clusterId: 1n, memberId, peerUrls: () => [] },
    {
      ...runtime,
      handler: { ...handler, admit: (from, peerUrls = []) => directory.admit(from, peerUrls) },
      meter: {
        ...{ sentBytes: nothing, receivedBytes: nothing, sendFailure: nothing },
        ...{ roundTrip: nothing, connection: nothing },
      },
    },
  );
  const nowhere = ["http://127.0.0.1:1"];
  const known = { id: 100n, name: "known", peerUrls: nowhere, clientUrls: [], isLearner: false };
  const directory = new PeerDirectory({
    ...{ memberId, transport, clock: runtime.clock },
    timing: { electionTicks: 5, tickMillis: 100 },
    state: {
      members: {
        members: [known],
        removedIds: [],
        awaitedVoters: new Set<bigint>(),
        get: () => undefined,
        isRemoved: () => false,
        configuration: { voters: [], votersOutgoing: [], learners: [], learnersNext: [] },
      },
    },
  });
  context.after(() => transport.close());
  directory.update();
  const port = await transport.listen("http://127.0.0.1:0");
  const greet = async (from: bigint, peerUrls: readonly string[]): Promise<void> => {
    const ids = { from: toMemberId(from), to: memberId };
    const socket = dial(context, port, { ...messagesHello, ...ids, peerUrls });
    const [bytes] = (await once(socket, "data")) as [Buffer];
    new FrameReader((kind) => assert.equal(kind, FrameKind.welcome)).push(bytes);
  };
  for (const from of [known.id, 2n]) {
    let onDialled: () => void = nothing;
    const dialled = new Promise<void>((resolve) => (onDialled = resolve));
    const moved = await listen(context, () => onDialled());
    // The connection from before the move is still open.
    await greet(from, nowhere);
    await greet(from, [moved]);
    await dialled;
  }
  // More strangers than are remembered end no process.
  for (let from = 3n; from < 23n; from += 1n) await greet(from, nowhere);
});

test("a member announces a changed address to its peers, and updates the cluster if the old one leads elsewhere", async (context) => {
  const { port } = await startListener(context);
  const here = [`http://127.0.0.1:${port}`];
  const elsewhere = [await listen(context, (socket) => socket.destroy())];
  const identity = { clusterId: 1n, memberId: toMemberId(3n) };
  const find = async (
    known: readonly string[] | undefined,
    setting: readonly string[],
  ): Promise<unknown> => {
    const { peerUrls, hasMoved } = await findOwnAddress(known, setting, identity, new NodeTimers());
    return [peerUrls(known ?? []), await hasMoved];
  };
  assert.deepEqual(await find(undefined, here), [here, false], "it starts for the first time");
  assert.deepEqual(await find(here, here), [here, false]);
  assert.deepEqual(await find(elsewhere, here), [[...here, ...elsewhere], true], "it has moved");
  const remote = ["http://10.0.0.1:2380"];
  assert.deepEqual(await find(remote, here), [remote, false], "others would dial themselves");
  const updated = [[...here, ...elsewhere], false];
  assert.deepEqual(await find(here, elsewhere), updated, "the cluster was told by its operator");
});

test("a member finds its cluster even if names take 5 s to resolve", async (context) => {
  const url = await listen(context, (socket) => {
    const description = encodeClusterDescription({
      ...{ clusterId: 7n, isFresh: true, appliedIndex: 1, removedIds: [] },
      members: urls.map((each, at) => ({
        ...{ id: BigInt(at + 1), name: at === 0 ? "a" : "", peerUrls: [each] },
      })),
    });
    const answer = Buffer.concat(encodeFrame(FrameKind.clusterDescription, [description]));
    socket.once("data", () => socket.end(answer));
  });
  const urls = ["a", "b"].map((name) => url.replace("127.0.0.1", `${name}.example`));
  const answers = holdNames(context);
  const options = [
    ...["--name=b", `--initial-advertise-peer-urls=${urls[1]}`, "--initial-cluster-state=existing"],
    `--initial-cluster=a=${urls[0]},b=${urls[1]}`,
  ];
  const loaded = await loadOptions(options, {});
  assert.ok(loaded.kind === "run");
  const scheduler = new SimScheduler();
  const timers = new SimTimers(scheduler);
  const identified = identify(loaded.options, true, { timers, logger: noopLogger });
  scheduler.advance(5_020);
  for (const answer of answers) answer();
  assert.deepEqual(await identified, { memberId: 2n, clusterId: 7n, initialCluster: undefined });
});

test("a new cluster starts without a member whose address accepts connections but never responds", async (context) => {
  let onAsked: () => void = nothing;
  const asked = new Promise<void>((resolve) => (onAsked = resolve));
  const silent = await listen(context, (socket) => socket.once("data", () => onAsked()));
  const urls = { a: "http://127.0.0.1:2", b: "http://127.0.0.1:1", c: silent };
  const initialCluster = Object.entries(urls).map(([name, url]) => `${name}=${url}`);
  const loaded = await loadOptions(
    [
      ...["--name=a", `--initial-advertise-peer-urls=${urls.a}`],
      `--initial-cluster=${initialCluster.join()}`,
    ],
    {},
  );
  assert.ok(loaded.kind === "run");
  const scheduler = new SimScheduler();
  const timers = new SimTimers(scheduler);
  let isIdentified = false;
  const identified = identify(loaded.options, true, { timers, logger: noopLogger });
  void identified.then(() => (isIdentified = true));
  await asked;
  // That the other one refuses arrives in one of the next turns, and begins the wait.
  while (!isIdentified && scheduler.nowMillis < 7_000) {
    scheduler.advance(1);
    await new Promise(setImmediate);
  }
  assert.equal(isIdentified, true, "it still waits");
});

test("a member continues alone only if it has data and the others have no majority", async (context) => {
  const answering = (isFresh: boolean): Promise<string> => {
    const answer = encodeClusterDescription({
      ...{ clusterId: 7n, isFresh, appliedIndex: 1, removedIds: [] },
      members: [{ id: 1n, name: "a", peerUrls: [] }],
    });
    const frame = Buffer.concat(encodeFrame(FrameKind.clusterDescription, [answer]));
    return listen(context, (socket) => socket.once("data", () => socket.end(frame)));
  };
  const dependencies = { timers: new NodeTimers(), logger: noopLogger };
  const isolated = { peerUrls: [await answering(false)] };
  const led = { peerUrls: [await answering(true)] };
  await checkMajorityIsLost(7n, [isolated, { peerUrls: ["http://127.0.0.1:1"] }], dependencies);
  const refused = checkMajorityIsLost(7n, [isolated, led], dependencies);
  await assert.rejects(refused, /has a majority without this member; start without the flag/);
  const loaded = await loadOptions(["--force-new-cluster"], {});
  assert.ok(loaded.kind === "run");
  await assert.rejects(identify(loaded.options, true, dependencies), /holds no data/);
});
