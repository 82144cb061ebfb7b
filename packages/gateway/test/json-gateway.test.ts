import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type IncomingMessage, request as openRequest } from "node:http";
import type { AddressInfo } from "node:net";
import { text as readText } from "node:stream/consumers";
import { test } from "node:test";
import { services, wireErrors, type WireError } from "@quorate/api";
import {
  createJsonGateway,
  JsonSockets,
  type HttpCaller,
  type RpcReceiver,
} from "@quorate/gateway";
import { noopLogger } from "@quorate/platform";
import WebSocket, { type ClientOptions } from "ws";
import { fc } from "../../../test/support/property.ts";
import { decodeJson } from "../src/json/decode-json.ts";
import { encodeJson } from "../src/json/encode-json.ts";
import { JsonSplitter } from "../src/json/json-splitter.ts";
import { parseJson } from "../src/json/parse-json.ts";

const { kv, lease, watch } = services;

/** A call that arrived at the member. */
interface Arrived {
  readonly path: string;
  readonly caller: HttpCaller;
  readonly receiver: RpcReceiver;
  readonly messages: Uint8Array[];
  isHalfClosed: boolean;
}

/** Runs a gateway whose calls `serve` answers, each time a message arrives. */
async function withGateway(
  serve: (call: Arrived) => void,
  body: (url: string, sockets: JsonSockets) => Promise<void>,
): Promise<void> {
  const client = {
    open: (path: string, caller: HttpCaller, receiver: RpcReceiver) => {
      const call: Arrived = { path, caller, receiver, messages: [], isHalfClosed: false };
      return {
        send: (message: Uint8Array) => {
          call.messages.push(message);
          serve(call);
        },
        halfClose: () => {
          call.isHalfClosed = true;
        },
        drain: () => undefined,
      };
    },
  };
  const options = { client, maxRequestBytes: 1_000 };
  const server = createServer(createJsonGateway(options));
  const access = { allowedHosts: ["127.0.0.1"], corsOrigins: ["https://listed.example"] };
  const sockets = new JsonSockets(server, { ...options, ...access });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  try {
    await body(`http://127.0.0.1:${(server.address() as AddressInfo).port}/v3/`, sockets);
  } finally {
    server.closeAllConnections();
    server.close();
  }
}

async function post(url: string, body: string, headers = {}): Promise<[number, string]> {
  const response = await fetch(url, { method: "POST", body, headers });
  return [response.status, await response.text()];
}

test("a call gets its message as protobuf, and its response comes back as JSON", async () => {
  const arrived: Arrived[] = [];
  const serve = (call: Arrived): void => {
    arrived.push(call);
    const pair = { key: Buffer.from("a"), value: Buffer.from([255]), lease: 2n ** 62n };
    call.receiver.receive(kv.range.encodeResponse({ kvs: [pair], count: 1 }));
    call.receiver.end(undefined);
  };
  await withGateway(serve, async (url) => {
    const headers = { authorization: "Bearer t", "grpc-metadata-hasleader": "true" };
    const answer = await post(`${url}kv/range`, '{"key":"YQ==","sortTarget":"MOD"}', headers);
    const pair = '{"key":"YQ==","value":"/w==","lease":"4611686018427387904"}';
    assert.deepEqual(answer, [200, `{"kvs":[${pair}],"count":"1"}`]);
    const [{ path, caller, messages }] = arrived as [Arrived];
    assert.equal(path, kv.range.path);
    assert.deepEqual(messages, [
      Buffer.from(kv.range.encodeRequest({ key: Buffer.from("a"), sortTarget: 3 })),
    ]);
    assert.equal(caller.header("authorization"), "Bearer t");
    assert.equal(caller.header("hasleader"), "true");
  });
});

test("errors have the status and the body of etcd's", async () => {
  const serve = ({ receiver }: Arrived): void => receiver.end(wireErrors["invalid-auth-token"]);
  await withGateway(serve, async (url) => {
    const cases: readonly (readonly [string, string, number, WireError])[] = [
      ["kv/put", "{}", 401, wireErrors["invalid-auth-token"]],
      ["kv/nothing", "{}", 404, wireErrors["path-not-found"]],
      ["kv/put", "{", 400, { code: 3, message: "" }],
      ["kv/put", '{"key":7}', 400, { code: 3, message: "key: expected bytes in base64, got 7" }],
      [
        "kv/put",
        '{"lease":"1.5"}',
        400,
        { code: 3, message: 'lease: expected an integer, got "1.5"' },
      ],
      [
        "kv/range",
        '{"sort_order":"UP"}',
        400,
        { code: 3, message: 'sort_order: expected one of NONE, ASCEND, DESCEND, got "UP"' },
      ],
      ["kv/range", '{"sort_order":"constructor"}', 400, { code: 3, message: "" }],
      [
        "kv/put",
        `{"key":${"[".repeat(128)}${"]".repeat(128)}}`,
        400,
        { code: 3, message: "the request is nested more than 128 levels deep" },
      ],
      ["kv/put", `{"value":"${"A".repeat(1_600)}"}`, 429, { code: 8, message: "" }],
      ["kv/put", `{"value":"${"A".repeat(2_600)}`, 400, { code: 3, message: "" }],
    ];
    for (const [path, body, status, { code, message }] of cases) {
      const [actual, text] = await post(url + path, body);
      const error = JSON.parse(text) as WireError;
      assert.deepEqual([actual, error.code], [status, code], text);
      if (message !== "") assert.equal(error.message, message);
    }
    assert.equal((await fetch(`${url}kv/put`)).status, 501);
  });
});

test("a stream takes several messages and answers line by line", async () => {
  const serve = ({ receiver, messages }: Arrived): void => {
    receiver.receive(watch.watch.encodeResponse({ watchId: BigInt(messages.length) }));
    if (messages.length === 2) receiver.end(wireErrors["no-leader"]);
  };
  await withGateway(serve, async (url) => {
    const body = '{"create_request":{"key":"YQ=="}}\n{"cancel_request":{"watch_id":0}}';
    const lines = [
      '{"result":{"watch_id":"1"}}',
      '{"result":{"watch_id":"2"}}',
      '{"error":{"code":14,"message":"etcdserver: no leader","grpc_code":14}}',
    ];
    assert.deepEqual(await post(`${url}watch`, body), [200, `${lines.join("\n")}\n`]);
  });
});

test("a call ends when its client leaves, and when the time is up that it gave", async () => {
  let cancelled = 0;
  let wake = (): void => undefined;
  const serve = ({ caller }: Arrived): void => {
    caller.onCancel(() => {
      cancelled += 1;
    });
    wake();
  };
  await withGateway(serve, async (url) => {
    const [status, text] = await post(`${url}lock/lock`, "{}", { "grpc-timeout": "20m" });
    assert.deepEqual([status, text], [504, '{"code":4,"message":"context deadline exceeded"}']);
    assert.equal(cancelled, 1);
    const leaving = new AbortController();
    const arrived = new Promise<void>((resolve) => (wake = resolve));
    const call = fetch(`${url}lock/lock`, { method: "POST", signal: leaving.signal });
    await arrived;
    leaving.abort();
    await assert.rejects(call);
    while (cancelled < 2) await new Promise((resolve) => setTimeout(resolve, 5));
  });
});

/**
 * Sends messages over a WebSocket. @returns What comes until it closes, and the code of its end.
 */
async function converse(
  url: string,
  messages: readonly (string | Uint8Array)[],
  options: ClientOptions = {},
  protocols: string[] = [],
): Promise<readonly [readonly string[], number]> {
  const socket = new WebSocket(url, protocols, options);
  const received: string[] = [];
  socket.on("message", (data) => received.push(data.toString()));
  await once(socket, "open");
  for (const message of messages) socket.send(message);
  const [code] = (await once(socket, "close")) as [number];
  return [received, code];
}

test("over a WebSocket, each request and each response is a message", async () => {
  const arrived: Arrived[] = [];
  const serve = (call: Arrived): void => {
    arrived.push(call);
    const { path, receiver, messages } = call;
    const { encodeResponse } = watch.watch;
    receiver.receive(encodeResponse({ watchId: BigInt(messages.length) }));
    if (path !== watch.watch.path) receiver.end(undefined);
    else if (messages.length === 3) receiver.end(wireErrors["no-leader"]);
  };
  await withGateway(serve, async (url) => {
    const create = '{"create_request":{"key":"YQ=="}}';
    const first = create.slice(0, 9);
    const second = create.slice(9);
    const error = '{"error":{"code":14,"message":"etcdserver: no leader","grpc_code":14}}';
    const results = [1, 2, 3].map((id) => `{"result":{"watch_id":"${id}"}}`);
    assert.deepEqual(await converse(`${url}watch`, [create, Buffer.from(create), first, second]), [
      [...results, error],
      1000,
    ]);
    const headers = { Cookie: "a=b; token=c", Origin: "https://listed.example" };
    assert.deepEqual((await converse(`${url}lock/unlock`, ["{}"], { headers }))[1], 1000);
    await converse(`${url}lock/unlock`, ["{}"], {}, ["Bearer", "t.1"]);
    const tokens = arrived.map(({ caller }) => caller.header("token"));
    assert.deepEqual(tokens, [undefined, undefined, undefined, "c", "t.1"]);
  });
});

test("a WebSocket says what is wrong with a request, and ends", async () => {
  await withGateway(
    () => assert.fail(),
    async (url) => {
      const cases: readonly (readonly [string, string, string | undefined, number])[] = [
        ["nothing", "{}", '{"code":5,"message":"Not Found"}', 1000],
        [
          "watch",
          "hello",
          '{"error":{"code":3,"message":"the request is not JSON: expected an object, got \\"hello\\"","grpc_code":3}}',
          1000,
        ],
        [
          "kv/put",
          '{"key":7}',
          '{"code":3,"message":"key: expected bytes in base64, got 7"}',
          1000,
        ],
        ["kv/put", `{"value":"${"A".repeat(2_600)}"}`, undefined, 1009],
      ];
      for (const [path, message, answer, code] of cases) {
        const expected = [answer === undefined ? [] : [answer], code];
        assert.deepEqual(await converse(url + path, [message]), expected);
      }
      for (const [headers, status] of [
        [{ Origin: "https://other.example" }, 403],
        [{ Host: "other.example" }, 421],
      ] as const) {
        const socket = new WebSocket(`${url}watch`, { headers });
        await assert.rejects(
          once(socket, "open"),
          new RegExp(`Unexpected server response: ${status}`),
        );
      }
    },
  );
});

test("a WebSocket ends the call when its client leaves, and says that the member stops", async () => {
  let cancelled = 0;
  let wake = (): void => undefined;
  const serve = ({ caller, receiver, messages }: Arrived): void => {
    if (messages.length === 2) {
      wake();
      return;
    }
    caller.onCancel(() => (cancelled += 1));
    // The method is slow: the second request has to wait.
    receiver.pause?.();
    setImmediate(() => receiver.resume?.());
  };
  await withGateway(serve, async (url, sockets) => {
    const open = async (): Promise<WebSocket> => {
      const arrived = new Promise<void>((resolve) => (wake = resolve));
      const socket = new WebSocket(`${url}watch`);
      await once(socket, "open");
      for (const message of ["{}", "{}"]) socket.send(message);
      await arrived;
      return socket;
    };
    (await open()).close();
    while (cancelled < 1) await new Promise((resolve) => setTimeout(resolve, 5));
    const closed = once(await open(), "close");
    sockets.close();
    const [code, reason] = (await closed) as [number, Buffer];
    assert.deepEqual([code, reason.toString()], [1001, "The member stops"]);
    while (cancelled < 2) await new Promise((resolve) => setTimeout(resolve, 5));
  });
});

test("a WebSocket whose call cannot begin is closed, and the error is logged", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const logged: unknown[] = [];
  const client = { open: () => assert.fail("broken") };
  const error = (message: string, fields: unknown): number => logged.push(message, fields);
  const logger = { ...noopLogger, error };
  const access = { allowedHosts: ["*"], corsOrigins: [] };
  void new JsonSockets(server, { client, maxRequestBytes: 1, ...access, logger });
  const { port } = server.address() as AddressInfo;
  const socket = new WebSocket(`ws://127.0.0.1:${port}/v3/watch?secret`);
  const [code] = (await once(socket, "close")) as [number];
  server.close();
  const fields = { path: "/v3/watch", error: "AssertionError [ERR_ASSERTION]: broken" };
  assert.deepEqual([code, ...logged], [1006, "request failed", fields]);
});

test("an exception ends only its own call, over HTTP and over a WebSocket", async () => {
  const error = '{"code":13,"message":"etcdserver: internal error"}';
  const failures: readonly ((call: Arrived) => void)[] = [
    () => assert.fail("while the request is passed on"),
    // A response that cannot be decoded, in a later turn.
    ({ receiver }) => setImmediate(() => receiver.receive(Buffer.of(10, 99))),
  ];
  for (const serve of failures) {
    await withGateway(serve, async (url) => {
      assert.deepEqual(await post(`${url}kv/put`, "{}"), [500, error]);
      assert.deepEqual(await converse(`${url}watch`, ["{}"]), [
        [`{"error":${error.slice(0, -1)},"grpc_code":13}}`],
        1000,
      ]);
    });
  }
});

test("thousands of requests in one piece arrive in order, and none while the method pauses", async () => {
  const count = 2_500;
  let isPaused = false;
  const serve = ({ receiver, messages }: Arrived): void => {
    const { id } = lease.leaseKeepAlive.decodeRequest(messages.at(-1) ?? Buffer.of());
    assert.deepEqual([id, isPaused], [BigInt(messages.length), false]);
    if (messages.length === count) receiver.end(undefined);
    if (messages.length !== 7) return;
    isPaused = true;
    receiver.pause?.();
    setImmediate(() => {
      isPaused = false;
      receiver.resume?.();
    });
  };
  await withGateway(serve, async (url) => {
    const body = Array.from({ length: count }, (_, index) => `{"ID":${index + 1}}`).join("");
    assert.deepEqual(await post(`${url}lease/keepalive`, body), [200, ""]);
  });
});

test("the prefix /v3beta/ of etcd 3.3 works, also for WebSockets", async () => {
  const serve = ({ receiver }: Arrived): void => void receiver.receive(Buffer.of());
  await withGateway(serve, async (url) => {
    const unlock = `${url.replace("/v3/", "/v3beta/")}lock/unlock`;
    assert.deepEqual(await post(unlock, "{}"), [200, "{}"]);
    assert.deepEqual(await converse(unlock, ["{}"]), [["{}"], 1000]);
  });
});

test("a request that offers HTTP/2 is served as if it did not", async () => {
  const serve = ({ receiver, messages }: Arrived): void => {
    receiver.receive(messages[0] ?? Buffer.alloc(0));
    receiver.end(undefined);
  };
  await withGateway(serve, async (url) => {
    const headers = { Connection: "Upgrade, HTTP2-Settings", Upgrade: "h2c", "HTTP2-Settings": "" };
    const request = openRequest(`${url}lock/unlock`, { method: "POST", headers });
    const answered = once(request, "response");
    request.write(" ");
    request.end("{}");
    const [response] = (await answered) as [IncomingMessage];
    assert.equal(await readText(response), "{}");
  });
});

test("every message survives the way through JSON", async () => {
  const bytes = fc.uint8Array({ maxLength: 5 });
  const request = fc.record({
    key: bytes,
    rangeEnd: bytes,
    limit: fc.maxSafeInteger(),
    sortOrder: fc.constantFrom(0, 1, 2),
    serializable: fc.boolean(),
  });
  await fc.assert(
    fc.property(request, (message) => {
      const encoded = kv.range.encodeRequest(message);
      const json = decodeJson(kv.range.requestType, encoded);
      assert.deepEqual(encodeJson(kv.range.requestType, parseJson(json)), Buffer.from(encoded));
    }),
  );
});

test("text is split into values wherever its pieces end; long integers stay exact", async () => {
  const values = ['{"a":"}{\\""}', '[{"b":[]}]', '{"id":7587862094143464961}'];
  await fc.assert(
    fc.property(fc.array(fc.nat(3), { minLength: 60, maxLength: 60 }), (sizes) => {
      const text = values.join(" \n");
      const splitter = new JsonSplitter(100);
      const found: string[] = [];
      let begin = 0;
      for (const size of [...sizes, text.length]) {
        splitter.push(text.slice(begin, begin + size));
        for (let value = splitter.next(); value !== undefined; value = splitter.next())
          found.push(value);
        begin += size;
      }
      assert.deepEqual(
        found.map((each) => each.trim()),
        values,
      );
      assert.equal(splitter.rest.trim(), "");
    }),
  );
  assert.deepEqual(parseJson(values[2] ?? ""), { id: "7587862094143464961" });
  assert.deepEqual(parseJson("[0.50000000000000000]"), [0.5]);
});
