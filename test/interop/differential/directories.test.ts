/**
 * etcd's second version, with files in directories: the same requests to etcd and to this store.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { startStore, type StoreKind } from "../../support/store.ts";

const requests = [
  "GET /nothing",
  "GET /no/such/file",
  "DELETE /no/such/file",
  "PUT /no/such/file value=1&prevExist=true",
  "PUT /message value=Hello",
  "PUT /message value=Hello2",
  "GET /message",
  "GET /message/below",
  "PUT /message/below value=1",
  "PUT /a/b/c value=1",
  "PUT /a/b value=1",
  "GET /a/b/d/e",
  "GET /a",
  "GET /a?recursive=true",
  "GET /?recursive=true",
  "PUT /dir dir=true",
  "PUT /dir dir=true",
  "PUT /dir dir=true&prevExist=true",
  "PUT /dir dir=true&prevExist=true&ttl=500",
  "PUT /dir value=x",
  "PUT /message value=new&prevExist=false",
  "PUT /other value=new&prevExist=true",
  "PUT /message value=three&prevValue=two",
  "PUT /message value=three&prevValue=Hello2",
  "PUT /message value=four&prevIndex=1",
  "PUT /message value=umlaut%20%C3%BC&prevExist=true",
  "GET /message",
  "PUT /short value=bar&ttl=100",
  "GET /short",
  "PUT /short value=bar&ttl=&prevExist=true",
  "PUT /short ttl=300&refresh=true&prevExist=true",
  "PUT /short ttl=400&refresh=true",
  "PUT /absent ttl=400&refresh=true",
  "PUT /short ttl=400&refresh=true&dir=true&prevExist=true",
  "GET /short",
  "PUT /short ttl=abc&value=1",
  "PUT /short value=1&prevIndex=abc",
  "PUT /short value=1&prevExist=maybe",
  "POST /queue value=1",
  "POST /queue value=2",
  "GET /queue?recursive=true&sorted=true",
  "PUT /_hidden value=h",
  "GET /_hidden",
  "GET /",
  "DELETE /dir",
  "DELETE /a?dir=true",
  "DELETE /a?recursive=true",
  "DELETE /dir?dir=true",
  "DELETE /message?prevValue=no",
  "DELETE /message?prevValue=",
  "DELETE /message",
  "DELETE /message",
  "DELETE /",
  "PUT / value=1",
  "PUT /empty",
  "GET /empty",
  "GET /empty?wait=maybe",
  "PATCH /empty",
  // The changes of a file, one after the other; "+2" is the second revision after the first.
  ...[1, 2, 3, 8, 9].map((after) => `GET /message?wait=true&waitIndex=+${after}`),
  "PUT /x//y/ value=1",
  "GET /x/y",
  "PUT /x/brief value=1&ttl=100",
  "PUT /x dir=true&prevExist=true&ttl=500",
  "GET /x/brief",
  "PUT /x dir=true&prevExist=true",
  "GET /x/brief",
];

async function ask(endpoint: string, request: string): Promise<Response> {
  const [method = "", path = "", body] = request.split(" ");
  const headers = { "content-type": "application/x-www-form-urlencoded" };
  return await fetch(`http://${endpoint}/v2/keys${path}`, {
    ...{ method, headers },
    ...(body !== undefined && { body }),
  });
}

/** The answer with its revisions counted from the first, and without what differs by design. */
function comparable(body: string, first: number): unknown {
  if (!body.startsWith("{")) return body;
  return JSON.parse(
    body.replace(/0{9,}\d+/g, "in order").replace(/"expiration":"[^"]*"/g, '"expiration":"then"'),
    (key, value: unknown) => {
      // Seconds may pass between the requests.
      if (key === "ttl") return Math.ceil(Number(value) / 100);
      if (/index$/i.test(key)) return Math.max(0, Number(value) - first);
      if (key === "cause") return String(value).replace(/\d+(?=\]$)/, "");
      // In etcd, directories keep the index at which they were made.
      if (typeof value === "object" && value !== null && "dir" in value)
        return { ...value, modifiedIndex: undefined };
      if (key !== "nodes" || !Array.isArray(value)) return value;
      return value.map((node) => JSON.stringify(node)).sort();
    },
  );
}

async function answersOf(kind: StoreKind): Promise<readonly unknown[]> {
  const store = await startStore(kind, 1, { flags: kind === "etcd" ? ["--enable-v2"] : [] });
  const [endpoint = ""] = store.endpoints;
  // etcd writes its cluster's version after it has begun to serve, and counts that as a revision.
  const decided = async (): Promise<boolean> => {
    const response = await fetch(`http://${endpoint}/version`);
    return !/"not_decided"/.test(await response.text());
  };
  while (!(await decided())) await new Promise((resolve) => setTimeout(resolve, 20));
  let first = 0;
  const answers: unknown[] = [];
  for (const request of requests) {
    const since = (_: string, after: string): string => `=${first + Number(after)}`;
    const response = await ask(endpoint, request.replace(/=\+(\d+)/, since));
    const index = Number(response.headers.get("x-etcd-index") ?? 0);
    first ||= index;
    answers.push([request, response.status, comparable(await response.text(), first)]);
  }
  await store.close();
  return answers;
}

test("files and directories answer as those of etcd", async () => {
  const [expected, found] = await Promise.all([answersOf("etcd"), answersOf("quorate")]);
  for (const [at, answer] of found.entries()) assert.deepEqual(answer, expected[at]);
});

test("who waits is told of changes, also of the past, and directories end with their TTL", async () => {
  await using store = await startStore("quorate");
  const [endpoint = ""] = store.endpoints;
  const read = async (request: string): Promise<string> => {
    const { action, node } = (await (await ask(endpoint, request)).json()) as {
      readonly action: string;
      readonly node: { readonly key: string; readonly value?: string };
    };
    return `${action} ${node.key} ${node.value ?? ""}`;
  };
  const waiting = read("GET /web?wait=true&recursive=true");
  const other = read("GET /web/a?wait=true");
  await new Promise((resolve) => setTimeout(resolve, 200));
  await read("PUT /web/_hidden value=0");
  await read("PUT /web/a value=1");
  assert.equal(await waiting, "set /web/a 1");
  assert.equal(await other, "set /web/a 1");
  await read("PUT /lost dir=true&ttl=1");
  const created = await ask(endpoint, "PUT /lost/file value=1");
  const next = Number(created.headers.get("x-etcd-index")) + 1;
  assert.equal(await read(`GET /lost/file?wait=true&waitIndex=${next}`), "expire /lost/file ");
  assert.equal(await read(`GET /lost?wait=true&waitIndex=${next}`), "expire /lost ");
  for (const path of ["/%zz", "/a%00"])
    assert.equal((await ask(endpoint, `GET ${path}`)).status, 400);
  const late = await ask(endpoint, "GET /lost");
  assert.equal(late.status, 404);
});

/** Made before users must sign in; the last request says that they must. */
const users = [
  'PUT /auth/users/root {"user":"root","password":"r"}',
  'PUT /auth/roles/web {"role":"web","permissions":{"kv":{"read":["/web/*"],"write":["/web/*"]}}}',
  'PUT /auth/users/ann {"user":"ann","password":"a","roles":["web"]}',
  "PUT /auth/enable",
];

const authRequests = [
  "GET /auth/enable",
  "PUT /auth/enable",
  "DELETE /auth/enable",
  "GET /auth/users",
  "GET /auth/roles",
  "GET /auth/roles/root",
  "PUT /auth/users/ann {}",
  "PUT /auth/users/ann [",
  'PUT /auth/users/ann {"user":"ann"}',
  'PUT /auth/users/ann {"user":"ann","roles":7}',
  'PUT /auth/users/ann {"user":"ann","grant":["web"]}',
  ...users,
  'PUT /auth/users/bob {"user":"bob","password":"b"}',
  'PUT /auth/users/bob {"user":"bob","password":"c"}',
  'PUT /auth/users/bob {"user":"bob"}',
  'PUT /auth/users/bob {"user":"bob","password":"c","roles":["web"]}',
  'PUT /auth/users/bob {"user":"bob","roles":["web"],"grant":["web"]}',
  'PUT /auth/users/bob {"user":"bob","grant":["web","guest"]}',
  'PUT /auth/users/bob {"user":"bob","grant":["web"]}',
  'PUT /auth/users/bob {"user":"bob","revoke":["web"]}',
  'PUT /auth/users/bob {"user":"bob","revoke":["web"]}',
  "GET /auth/users",
  "GET /auth/users/bob",
  "GET /auth/users/bob/more",
  "GET /auth/users/eve",
  'PUT /auth/roles/web {"role":"web"}',
  'PUT /auth/roles/bare {"role":"bare"}',
  'PUT /auth/roles/web {"role":"web","grant":{"kv":{"read":["/web/*"]}}}',
  'PUT /auth/roles/web {"role":"web","grant":{"kv":{"read":["/a/b/c","/d*","*"]}}}',
  'PUT /auth/roles/web {"role":"web","revoke":{"kv":{"read":["/d*"],"write":["/web/*"]}}}',
  'PUT /auth/roles/web {"role":"web","revoke":{"kv":{"read":["/d*"]}}}',
  'PUT /auth/roles/none {"role":"none","revoke":{"kv":{"read":["/d*"]}}}',
  'PUT /auth/roles/root {"role":"root"}',
  "GET /auth/roles",
  "GET /auth/roles/web",
  "POST /auth/roles/web",
  "DELETE /auth/roles/root",
  "DELETE /auth/roles/web",
  "DELETE /auth/roles/web",
  "DELETE /auth/users/root",
  "DELETE /auth/users/bob",
  "DELETE /auth/users/bob",
  "PUT /auth/enable",
  "DELETE /auth/enable",
  "GET /auth/nothing",
];

async function askAs(user: string, endpoint: string, request: string): Promise<Response> {
  const [, method = "", path = "", body] = /^(\S+) (\S+) ?(.*)$/.exec(request) ?? [];
  const authorization = `Basic ${Buffer.from(user).toString("base64")}`;
  return await fetch(`http://${endpoint}/v2${path}`, {
    ...{ method, headers: user === "" ? {} : { authorization } },
    ...(body !== "" && { body }),
  });
}

async function authAnswersOf(kind: StoreKind): Promise<readonly unknown[]> {
  const flags = ["--bcrypt-cost=4", ...(kind === "etcd" ? ["--enable-v2"] : [])];
  await using store = await startStore(kind, 1, { flags });
  const [endpoint = ""] = store.endpoints;
  const answers: unknown[] = [];
  for (const request of authRequests) {
    const response = await askAs("root:r", endpoint, request);
    const text = await response.text();
    // Texts of errors are our own, and an empty list is no null.
    const answer = response.ok && text.replaceAll("null", "[]").trim();
    answers.push([request, response.status, answer]);
  }
  return answers;
}

test("users and roles answer as those of etcd", async () => {
  const [expected, found] = await Promise.all([authAnswersOf("etcd"), authAnswersOf("quorate")]);
  for (const [at, answer] of found.entries()) assert.deepEqual(answer, expected[at]);
});

/** The status that each route has for root, ann, ann with a wrong password, and nobody. */
const access = {
  "GET /keys/web/a": [200, 200, 401, 401],
  "PUT /keys/web/a": [200, 200, 401, 401],
  "GET /keys/web/none": [404, 404, 401, 401],
  "POST /keys/web/queue": [201, 201, 401, 401],
  "PUT /keys/web/deep/er": [200, 201, 401, 401],
  "DELETE /keys/web/deep?recursive=true": [404, 200, 401, 401],
  "GET /keys/other": [200, 401, 401, 401],
  "PUT /keys/other": [200, 401, 401, 401],
  "DELETE /keys/other": [200, 401, 401, 401],
  "GET /keys/other?wait=true&waitIndex=1": [200, 401, 401, 401],
  "GET /keys/?recursive=true": [200, 401, 401, 401],
  "GET /machines": [200, 200, 401, 401],
  "GET /members": [200, 200, 401, 401],
  "GET /stats/self": [200, 200, 401, 401],
  "GET /auth/enable": [200, 200, 200, 200],
  "PUT /auth/enable": [409, 401, 401, 401],
  "GET /auth/users": [200, 401, 401, 401],
  "GET /auth/users/root": [200, 401, 401, 401],
  'PUT /auth/users/bob {"user":"bob","password":"b"}': [201, 401, 401, 401],
  "DELETE /auth/users/bob": [200, 401, 401, 401],
  "GET /auth/roles": [200, 401, 401, 401],
  "GET /auth/roles/guest": [200, 401, 401, 401],
  'PUT /auth/roles/new {"role":"new"}': [201, 401, 401, 401],
  'PUT /auth/roles/web {"role":"web","grant":{"kv":{"read":["*"]}}}': [200, 401, 401, 401],
  "DELETE /auth/roles/new": [200, 401, 401, 401],
  'PUT /auth/users/ann {"user":"ann","grant":["guest"]}': [200, 401, 401, 401],
  "DELETE /auth/enable": [200, 401, 401, 401],
};

test("name and password of a request decide what it may do", async () => {
  await using store = await startStore("quorate", 1, { flags: ["--bcrypt-cost=4"] });
  const [endpoint = ""] = store.endpoints;
  for (const request of ["PUT /keys/web/a", "PUT /keys/other", ...users])
    assert.ok((await askAs("", endpoint, request)).ok, request);
  for (const [request, expected] of Object.entries(access)) {
    const found: number[] = [];
    // Root comes last, as it succeeds.
    for (const user of ["", "ann:wrong", "ann:a", "root:r"])
      found.unshift((await askAs(user, endpoint, request)).status);
    assert.deepEqual(found, expected, request);
  }
});
