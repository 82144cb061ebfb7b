/** Requests to the agent, on a catalog in which everything that the table names exists. */
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { password, type Programs } from "./programs.ts";
import { ask, type Proof, type Response } from "./requests.ts";

const service = { Name: "web", Port: 80, Check: { CheckID: "beat", TTL: "1h", Status: "passing" } };
const bodies: Readonly<Record<string, unknown>> = {
  "/v1/agent/service/register": service,
  "/v1/agent/check/register": { Name: "second", ServiceID: "web", TTL: "1h" },
  "/v1/agent/check/update/beat": { Status: "passing" },
  "/v1/catalog/register": { Node: "other", Address: "127.0.0.2" },
  "/v1/catalog/deregister": { Node: "other" },
  "/v1/txn": [{ KV: { Verb: "get", Key: "k" } }],
  "/v1/session/create": { Checks: [] },
  "/v1/acl/bootstrap": { BootstrapSecret: "invalid" },
  "/v1/acl/token": { SecretID: "invalid" },
};

/** The token of a user, as Consul's clients send it. */
export function consulToken(user: string): Proof {
  return { hasCertificate: false, headers: { "x-consul-token": `${user}:${password}` } };
}

export class AgentRequests {
  readonly #programs: Programs;
  #session = "";
  #isComplete = false;

  constructor(programs: Programs) {
    this.#programs = programs;
  }

  /** Sends the request of a row. A response that leaves everything out counts as a 403. */
  async send(method: string, path: string, proof: Proof): Promise<Response> {
    if (!this.#isComplete) await this.#complete();
    if (path === "/v1/agent/leave") {
      // It would end the agent, so it is sent only by callers who lack the same permission
      // elsewhere.
      const other = await this.#ask("PUT", "/v1/agent/maintenance?enable=false", proof);
      if (other.status === 200) return other;
    }
    const { status, text } = await this.#ask(method, path, proof);
    // The rows of ACLs name nothing that exists, so that no user of the store changes.
    if (path.startsWith("/v1/acl/") && status < 500)
      return { status: text.startsWith("Permission denied") ? 403 : 200, text };
    if (/^(\[\]|\{\}|null|Service "web" not found)\s*$/.test(text)) return { status: 403, text };
    if (path === "/metrics/instances" && !text.includes('"web"')) return { status: 403, text };
    assert.ok(status === 200 || status === 403, `${method} ${path}: ${status} ${text}`);
    if (status === 200 && /deregister|destroy|maintenance|warn|fail/.test(path))
      this.#isComplete = false;
    if (status === 200 && method === "DELETE") this.#isComplete = false;
    return { status, text };
  }

  /** DNS has no credentials, and a service's permission reaches no other service. */
  async checkPermissions(): Promise<void> {
    await this.#complete();
    const { setup, urls, dnsPort } = this.#programs;
    const resolver = new Resolver();
    resolver.setServers([`127.0.0.1:${dnsPort}`]);
    const found = resolver.resolve4("web.service.consul");
    if (!setup.hasUsers) return assert.deepEqual(await found, ["127.0.0.1"]);
    await assert.rejects(found, { code: "EREFUSED" });

    const put = async (user: string, path: string, body: unknown = {}) =>
      (await ask(`${urls.agent}/v1/${path}`, "PUT", consulToken(user), JSON.stringify(body)))
        ?.status;
    assert.equal(await put("shop", "agent/service/register", { Name: "shop" }), 200);
    assert.equal(await put("shop", "agent/service/register", { Name: "shop-2" }), 403);
    assert.equal(await put("shop", "agent/service/register", { Name: "shop", ID: "web" }), 403);
    const withItsCheck = { Name: "shop", Check: service.Check };
    assert.equal(await put("shop", "agent/service/register", withItsCheck), 400);
    assert.equal(await put("shop", "agent/check/fail/beat"), 403);
    assert.equal(await put("shop", "agent/maintenance?enable=true"), 403);
    assert.equal(await put("shop", "catalog/deregister", { Node: "n", CheckID: "beat" }), 403);
    const { text } = await this.#ask("GET", "/v1/catalog/services", consulToken("shop"));
    assert.deepEqual(JSON.parse(text), { shop: [] });
    const self = await this.#ask("GET", "/v1/agent/self", consulToken("shop"));
    assert.doesNotMatch(self.text, /rack|127\.0\.0\.1/);
    assert.equal(await put("shop", "agent/service/deregister/shop"), 200);
    assert.equal(await put("nobody", "agent/service/register", { Name: "shop" }), 403);
  }

  async #complete(): Promise<void> {
    let text = "";
    for (const path of [
      "/v1/agent/maintenance?enable=false",
      "/v1/agent/service/register?replace-existing-checks",
      "/v1/agent/check/pass/beat",
      "/v1/kv/k",
      "/v1/session/create",
    ]) {
      const response = await this.#ask("PUT", path, consulToken("root"));
      assert.equal(response.status, 200, `${path}: ${response.text}`);
      text = response.text;
    }
    this.#session = /"ID": ?"([^"]+)"/.exec(text)?.[1] ?? assert.fail(text);
    this.#isComplete = true;
  }

  async #ask(method: string, path: string, proof: Proof): Promise<Response> {
    const body = bodies[path.replace(/\?.*/, "")];
    const query = path.includes("maintenance") && !path.includes("?") ? "?enable=true" : "";
    const url = this.#programs.urls.agent + path.replace(":session", this.#session) + query;
    const response = await ask(url, method, proof, body === undefined ? "" : JSON.stringify(body));
    return response ?? assert.fail(`no response to ${method} ${path}`);
  }
}
