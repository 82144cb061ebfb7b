/** The same JSON over HTTP to both stores. */
import assert from "node:assert/strict";
import { on, once } from "node:events";
import WebSocket from "ws";
import { compareStores, type Scenario } from "./scenario.ts";

const scenario = compareStores();

function base64(text: string): string {
  return Buffer.from(text).toString("base64");
}

/** Values that differ from store to store, in the order of the fields. */
function normalized(s: Scenario, text: string): unknown {
  const ids = [s.store.clusterId, s.store.memberId].map(String);
  return JSON.parse(text, (name, value: unknown) => {
    if (typeof value !== "string") return value;
    if (ids.includes(value)) return ids.indexOf(value) === 0 ? "the cluster" : "the member";
    return name === "raft_term" ? "a term" : value;
  });
}

async function post(s: Scenario, path: string, body: string): Promise<void> {
  const response = await fetch(`http://${s.store.member.endpoint}/v3/${path}`, {
    method: "POST",
    body,
  });
  const text = await response.text();
  const answer = normalized(s, text);
  const type = response.headers.get("content-type");
  if (response.ok) {
    s.note(`${path} ${body}`, { status: response.status, type, answer });
  } else {
    // The gateway of etcd 3.4 has other HTTP statuses, and says the message twice.
    const { code, message } = answer as { readonly code: number; readonly message: string };
    s.note(`${path} ${body}`, { type, code, message });
  }
}

scenario("keys, transactions, leases and locks", async (s) => {
  const a = base64(s.key("a"));
  const b = base64(s.key("b"));
  const end = base64(s.endOf(""));
  for (const [path, body] of [
    ["kv/put", `{"key":"${a}","value":"MQ=="}`],
    ["kv/put", `{"key":"${a}","value":"Mg==","prev_kv":true}`],
    ["kv/put", `{"key":"${b}","value":""}`],
    ["kv/range", `{"key":"${a}"}`],
    ["kv/range", `{"key":"${a}","range_end":"${end}","sort_order":"DESCEND","limit":"1"}`],
    ["kv/range", `{"key":"${a}","rangeEnd":"${end}","countOnly":true}`],
    ["kv/range", `{"key":"${a}","revision":"99999"}`],
    ["kv/range", "{}"],
    [
      "kv/txn",
      `{"compare":[{"target":"VERSION","key":"${a}","version":"2"}],` +
        `"success":[{"request_put":{"key":"${a}","value":"Mw=="}},{"request_range":{"key":"${a}"}}],` +
        `"failure":[{"request_delete_range":{"key":"${a}"}}]}`,
    ],
    ["lease/grant", '{"TTL":"600","ID":"7587862094143464961"}'],
    ["lease/grant", '{"TTL":"600","ID":"7587862094143464961"}'],
    ["kv/put", `{"key":"${b}","lease":"7587862094143464961"}`],
    ["lease/keepalive", '{"ID":"7587862094143464961"}'],
    ["lease/timetolive", '{"ID":"1"}'],
    ["lock/lock", `{"name":"${base64(s.key("lock"))}","lease":"7587862094143464961"}`],
    ["lock/unlock", `{"key":"${base64(`${s.key("lock")}/694d7a2b4c3f5e01`)}"}`],
    ["kv/lease/revoke", '{"ID":"7587862094143464961"}'],
    ["kv/deleterange", `{"key":"${a}","range_end":"${end}","prev_kv":true}`],
    ["auth/authenticate", '{"name":"root","password":"secret"}'],
    ["election/leader", `{"name":"${a}"}`],
  ] as const) {
    await post(s, path, body);
  }
});

scenario("a watch is a stream of lines", async (s) => {
  const key = base64(s.key("w"));
  await post(s, "kv/put", `{"key":"${key}","value":"MQ=="}`);
  const response = await fetch(`http://${s.store.member.endpoint}/v3/watch`, {
    method: "POST",
    body: `{"create_request":{"key":"${key}","start_revision":"1"}}`,
  });
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  assert.ok(reader !== undefined);
  let text = "";
  while (text.split("\n").length <= 2) text += (await reader.read()).value ?? "";
  for (const line of text.trim().split("\n")) s.note("a line", normalized(s, line));
  await reader.cancel();
});

/** Sends messages over a WebSocket, each after the response to the one before. */
async function converse(
  s: Scenario,
  path: string,
  messages: readonly string[],
  protocols: string[] = [],
): Promise<void> {
  const socket = new WebSocket(`ws://${s.store.member.endpoint}/v3/${path}`, protocols);
  const signal = AbortSignal.timeout(60_000);
  const responses = on(socket, "message", { signal });
  await once(socket, "open", { signal });
  s.note(`the protocol for ${path}`, socket.protocol);
  for (const message of messages) {
    socket.send(message);
    const value = (await responses.next()).value as [Buffer];
    s.note(`${path} ${message}`, normalized(s, value[0].toString()));
  }
  socket.close();
  await once(socket, "close", { signal });
}

scenario("streams over WebSockets", async (s) => {
  const key = base64(s.key("w"));
  await post(s, "kv/put", `{"key":"${key}","value":"MQ=="}`);
  const create = `{"create_request":{"key":"${key}"}}`;
  const old = `{"create_request":{"key":"${key}","start_revision":"1","watch_id":"7"}}`;
  const cancel = '{"cancel_request":{"watch_id":"7"}}';
  await converse(s, "watch", [create, create, cancel.replace("7", "1"), old]);
  await post(s, "lease/grant", '{"TTL":"600","ID":"77"}');
  const renewals = ['{"ID":"77"}', '{"ID":"78"}', '{"ID":"77"}'];
  await converse(s, "lease/keepalive", renewals, ["Bearer", "a.token"]);
});
