import assert from "node:assert/strict";
import type { IncomingMessage } from "node:http";
import { test } from "node:test";
import { connect, ServerError } from "@quorate/client";
import { CatalogKeys } from "@quorate/registry";
import { Tokens } from "../src/tokens.ts";

const layout = { catalog: new CatalogKeys(), root: "/quorate/consul/", aclRoot: "/quorate/acl/" };
const failure = { grpcCode: 3, method: "", endpoint: "", isOutcomeUnknown: false };

for (const code of ["permission-denied", "user-empty"] as const) {
  test(`Tokens knows of users if the store refuses its status with ${code}, as etcd 3.5 does`, async () => {
    const client = connect({ endpoints: "127.0.0.1:1" });
    const closed = new AbortController();
    const auth = {
      authStatus: () => Promise.reject(new ServerError(code, code, failure)),
      authenticate: () => Promise.reject(new ServerError("authentication-failed", "", failure)),
    };
    const get = () => Promise.reject(new ServerError("permission-denied", "", failure));
    const tokens = new Tokens(
      { auth, get, runtime: client.runtime, closed: client.closed } as unknown as typeof client,
      layout,
    );
    try {
      await tokens.start(closed.signal);
      await assert.rejects(tokens.callerOf("made:up"), { status: 403 });
      assert.equal(tokens.access.everybody?.(), undefined);
    } finally {
      closed.abort();
      client.close();
    }
  });
}

test("a token in a header may be UTF-8 or Latin-1", async () => {
  await using client = connect({ endpoints: "127.0.0.1:1" });
  const tokens = new Tokens(client, layout);
  const seen: string[] = [];
  tokens.callerOf = (token) => {
    seen.push(token);
    return Promise.resolve(tokens.anonymous);
  };
  for (const encoding of ["utf8", "latin1"] as const) {
    const bytes = Buffer.from("zoë:clé", encoding);
    for (const headers of [
      { "x-consul-token": bytes.toString("latin1") },
      { authorization: `Bearer ${bytes.toString("latin1")}` },
      { authorization: `Basic ${bytes.toString("base64")}` },
    ])
      await tokens.access.admit({ url: "/", headers } as IncomingMessage, () => undefined);
  }
  assert.deepEqual(seen, Array(6).fill("zoë:clé"));
});
