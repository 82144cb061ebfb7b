/** The console of a cluster with an agent, in a real browser. The tests build on each other. */
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { after, afterEach, before, describe, test } from "node:test";
import type { Browser, Locator, Page } from "playwright-core";
import { type Client, connect, prefixEnd, toBytes } from "@quorate/client";
import { Election, Mutex, openSession } from "@quorate/recipes";
import { type AgentProgram, startAgent } from "../support/agent-program.ts";
import { checkView, launchBrowser, replaceText } from "../support/browser.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { until } from "../support/deadline.ts";

const markup = "<img src=x onerror=alert(1)>";
const waitMillis = 90_000;

let cluster: ClusterProcesses;
let client: Client;
let agent: AgentProgram;
let browser: Browser;
let page: Page;
/**
 * What no page may cause: an error, a dialog, a breach of its content policy, a request elsewhere.
 */
const faults: string[] = [];

const origin = (): string => `http://${cluster.member(0).endpoint}`;
const open = (place: string): Promise<unknown> => page.goto(`${origin()}/console/#/${place}`);
const see = (text: string | RegExp, within: Locator = page.locator("body")): Promise<void> =>
  within.getByText(text).filter({ visible: true }).first().waitFor();
const row = (text: string): Locator => page.getByRole("row").filter({ hasText: text });
const press = (name: string): Promise<void> =>
  page.getByRole("button", { name, exact: true, disabled: false }).press("Enter");
const follow = (name: string | RegExp): Promise<void> =>
  page.getByRole("link", { name }).first().press("Enter");
const pressIn = (within: Locator, name: string): Promise<void> =>
  within.getByRole("button", { name, exact: true }).press("Enter");

/** Fills the open dialog, confirms it, and waits until the change is made. */
async function confirm(verb: string, fields: Readonly<Record<string, string>> = {}): Promise<void> {
  const dialog = page.getByRole("dialog");
  for (const [label, text] of Object.entries(fields)) await dialog.getByLabel(label).fill(text);
  await pressIn(dialog, verb);
  await dialog.waitFor({ state: "detached" });
}

/** Checks that a text is on the screen of a phone without scrolling sideways. */
async function seeOnPhone(text: string): Promise<void> {
  await page.setViewportSize({ width: 390, height: 800 });
  const box = await page.getByText(text).filter({ visible: true }).first().boundingBox();
  assert.ok(
    box && box.width > 200 && box.x + box.width <= 390,
    `${page.url()} ${JSON.stringify(box)}`,
  );
}

/** Checks that all of a text shows on the screen of a laptop. */
async function seeWhole(text: string): Promise<void> {
  await page.setViewportSize({ width: 1_280, height: 800 });
  const found = page.getByText(text).filter({ visible: true }).first();
  const hidden = await found.evaluate(
    (node) => node.scrollWidth - node.clientWidth + node.scrollHeight - node.clientHeight,
  );
  assert.equal(hidden, 0, page.url());
}

async function tellAgent(path: string, body?: object): Promise<void> {
  const response = await fetch(`${agent.url}/v1/agent/${path}`, {
    method: "PUT",
    body: JSON.stringify(body) ?? null,
  });
  assert.equal(response.status, 200, await response.text());
}

const checkAccessible = (): Promise<void> => checkView(page);

describe("the console", () => {
  before(async () => {
    [cluster, browser] = await Promise.all([
      ClusterProcesses.start(3, { flags: ["--bcrypt-cost=4"] }),
      launchBrowser(),
    ]);
    client = connect({ endpoints: cluster.endpoints, defaultDeadlineMillis: waitMillis });
    agent = await startAgent([`--endpoints=${cluster.endpoints.join()}`, "--node=host-1"]);
    page = await browser.newPage();
    page.setDefaultTimeout(waitMillis);
    page.on("pageerror", (error) => faults.push(error.message));
    page.on("dialog", (dialog) => void (faults.push(dialog.message()), dialog.accept()));
    page.on(
      "console",
      (line) => line.text().startsWith("Failed to load resource") || faults.push(line.text()),
    );
    page.on(
      "request",
      (request) => request.url().startsWith(origin()) || faults.push(request.url()),
    );
  });

  afterEach(async () => {
    assert.deepEqual(faults.splice(0), []);
    assert.equal(await page.locator('img[src="x"]').count(), 0);
  });

  after(async () => {
    client.close();
    await Promise.all([browser.close(), agent[Symbol.asyncDispose]()]);
    await cluster.close();
  });

  test("is at a member's port, is small, and says what to type while it is empty", async () => {
    const response = await page.goto(origin());
    assert.match(
      response?.headers()["content-security-policy"] ?? "",
      /^default-src 'none'; script-src 'self';/,
    );
    await see(/The doctor found/);
    await see("3 of 3");
    await see(/^cluster [\da-f]{8}$/, page.getByRole("banner"));
    const sizes =
      "performance.getEntries().reduce((sum, each) => sum + (each.encodedBodySize ?? 0), 0)";
    assert.ok((await page.evaluate<number>(sizes)) < 250_000);
    assert.doesNotMatch(
      await page.evaluate("JSON.stringify(performance.getEntries())"),
      /editor\.js/,
    );
    for (const [place, command] of [
      ["services", "/v1/agent/service/register"],
      ["locks", "quoratectl elect"],
      ["keys?prefix=none/", "quoratectl put"],
      ["rules?view=history", "quoratectl rules apply"],
      ["rules?view=aggregators", "quorate-aggregator --remote-write-url"],
      ["cluster?view=users", "quoratectl auth enable"],
    ] as const) {
      await open(place);
      await see(command);
    }
    assert.match(await page.title(), / · m0, m1, m2 \([\da-f]{8}\) · Quorate$/);
  });

  test("Services: why one fails and since when, weights, maintenance and history", async () => {
    await open("services");
    const Check = { CheckID: "beat", Name: `check ${markup}`, TTL: "1h", Status: "passing" };
    await tellAgent("service/register", {
      Name: "web",
      ID: markup,
      Tags: [`tag ${markup}`],
      Meta: { a: markup },
      Check,
    });
    await tellAgent("service/register", { Name: markup, ID: "other" });
    await see("1 of 1", row("web"));
    await tellAgent("check/warn/beat");
    await follow("Overview");
    await see("Failing services");
    assert.doesNotMatch(
      await page.getByRole("heading", { name: "The doctor found" }).innerText(),
      /no problems/,
    );
    await follow("Services");
    const cause = `disk full ${markup}: cannot write "/var/lib/web/sessions/${"0f".repeat(32)}": no space left on device`;
    await tellAgent(`check/fail/beat?note=${encodeURIComponent(cause)}`);
    await see(`disk full ${markup}`, row("web"));
    await seeWhole(cause);
    await seeOnPhone("disk full");
    await checkAccessible();
    for (const name of ["Overview", "Nodes", "host-1"]) {
      await follow(name);
      await page.getByRole("heading", { name, level: 1 }).waitFor();
      await see(`disk full ${markup}`);
      if (name === "Overview") {
        const memory = page.getByRole("figure", { name: "Memory" });
        await see(/^m2 \d/, memory);
        assert.match(await memory.locator("time").innerText(), /^\d\d:\d\dZ$/);
      }
      if (name === "Nodes") await see(/^node1$/);
      await seeWhole(cause);
      await seeOnPhone("disk full");
      await checkAccessible();
    }
    await press("Start maintenance");
    await confirm("Start maintenance");
    await press("End maintenance of the node");
    await page.getByRole("button", { name: "Start maintenance" }).waitFor();
    await follow("Services");
    await page.getByRole("link", { name: markup }).waitFor();
    await page.keyboard.press("/");
    await page.keyboard.type("tag <");
    await page.getByRole("link", { name: markup }).waitFor({ state: "detached" });
    await follow("web");
    await see(/critical, changed \d+ s ago by host-1/);
    await see(`a=${markup}`);
    await press("Weights");
    await confirm("Save", { "While passing": "7", "In warning": "0" });
    await see("weight 7, or 0 in warning");
    assert.equal(await page.locator(":focus").innerText(), "Weights");
    const served = await (await fetch(`${agent.url}/v1/health/service/web?consistent`)).text();
    assert.match(served, /"Weights": ?{\s*"Passing": ?7,\s*"Warning": ?0/);
    await press("Start maintenance");
    await page.getByLabel("Reason").fill(`moving ${markup}`);
    await checkAccessible();
    await page.getByLabel("Reason").press("Enter");
    await see(`moving ${markup}`, page.locator(".checks"));
    await checkAccessible();
    const checks = async (): Promise<string> =>
      (await fetch(`${agent.url}/v1/health/checks/web?consistent`)).text();
    assert.match(await checks(), /_service_maintenance/);
    await press("End maintenance");
    await page.getByRole("button", { name: "Start maintenance" }).waitFor();
    assert.doesNotMatch(await checks(), /_service_maintenance/);
    await tellAgent(`service/deregister/${encodeURIComponent(markup)}`, {});
    await see("This service has no instance");
    await follow("History");
    await page.locator(".timeline .bad").first().waitFor();
    const changes = page.getByRole("group", { name: "Last changes" });
    for (const text of ["removed", `moving ${markup}`, `disk full ${markup}`])
      await see(text, changes);
    await checkAccessible();
  });

  test("Access: a token with its policy is made, used and deleted", async () => {
    await open("access?view=tokens");
    await press("New policy");
    await page.getByLabel("Name").fill("shop");
    await page.getByLabel("Rules").fill("nonsense {");
    await press("Create");
    await see("Failed to parse ACL rules");
    await confirm("Create", { Rules: `key "${markup}" { policy = "read" }` });
    await see(markup, row("shop"));
    await press("New token");
    await page.getByLabel("shop").check();
    await confirm("Create", { Description: `till ${markup}` });
    const headers = { "X-Consul-Token": await page.locator(".secret").innerText() };
    const ask = (): Promise<Response> => fetch(`${agent.url}/v1/acl/token/self`, { headers });
    await until(
      waitMillis,
      "the token at the agent",
      async () => /"Name": ?"shop"/.test(await (await ask()).text()) || undefined,
    );
    await see("shop", row("till"));
    await checkAccessible();
    await pressIn(row("till"), "Delete");
    await confirm("Delete");
    await row("till").waitFor({ state: "detached" });
    assert.equal(await page.getByRole("group", { name: "Tokens" }).locator(":focus").count(), 1);
    assert.equal((await ask()).status, 403);
  });

  test("Leaders and locks: found without their names, and followed", async () => {
    await open("locks");
    await using first = await openSession(client, { ttlSeconds: 100 });
    await using second = await openSession(client, { ttlSeconds: 100 });
    const election = new Election(client, `leader ${markup}`);
    const leadership = await election.campaign(first, `first ${markup}`);
    const succession = election.campaign(second, "second");
    await new Mutex("locks/nightly").lock(first);
    await see("leads", row(`first ${markup}`));
    await see(new RegExp(`^${leadership.token}$`), row("first"));
    await see(/^\d\d s of 100 s$/, row("first"));
    await see("waits", row("second"));
    await see("holds", row(`first ${markup}`));
    const put = (path: string, body: string): Promise<Response> =>
      fetch(`${agent.url}/v1/${path}`, { method: "PUT", body });
    const { ID } = (await (await put("session/create", '{"TTL":"40s"}')).json()) as { ID: string };
    await put(`kv/jobs/report?acquire=${ID}`, `python ${markup}`);
    await see(/^\d\d s of 80 s$/, row(`python ${markup}`));
    await checkAccessible();
    await follow("jobs/report");
    await see(ID);
    await press("Edit");
    await page.getByRole("textbox", { name: "Value" }).fill("edited");
    await press("Save");
    await page.getByRole("group", { name: "Value" }).getByText("edited").waitFor();
    await open("locks");
    await see(ID.slice(-8), row("edited"));
    await put(`session/destroy/${ID}`, "");
    await row("edited").waitFor({ state: "detached" });
    await leadership.resign();
    await succession;
    await see("leads", row("second"));
  });

  test("Keys: pages, search, forms of a value, history", async () => {
    await Promise.all(Array.from({ length: 120 }, (_, at) => client.put(`app/n${1_000 + at}`, "")));
    await client.put(`app/z ${markup}`, `{"id":12345678901234567890,"a":"${markup}"}`);
    await client.put(`app/z ${markup}`, `{"id":12345678901234567891,"a":"${markup}"}`);
    await open("keys");
    await follow(/^app\/ 121 keys/);
    await follow("Next");
    await see("n1119");
    await page.getByRole("searchbox").fill("ONERROR");
    await follow(markup);
    await see('"id": 12345678901234567891,');
    await checkAccessible();
    await press("Hex");
    await see("7b 22 69 64 22");
    await follow("History");
    await see('-  "id": 12345678901234567890,');
    await checkAccessible();
    await follow("v1");
    await press("Restore this version");
    await see("v3");
    assert.match((await client.get(`app/z ${markup}`))?.text() ?? "", /890,/);
  });

  test("Keys: an edit that conflicts is not saved, until the user says so", async () => {
    const { id: lease } = await client.lease.grant(3_600);
    await client.put("app/limit", "one\r\ntwo", { lease });
    await open("keys?prefix=app/l&key=app/limit");
    await press("Edit");
    await page.getByRole("textbox").fill("mine\ntwo");
    await follow("Cluster");
    await see("members running");
    await page.goBack();
    // The other change comes after the page has last looked.
    const interfere = async (): Promise<unknown> => client.put("app/limit", "theirs", { lease });
    await page.route("**/api/key", (route) => interfere().then(() => route.continue()), {
      times: 1,
    });
    await press("Save");
    await see("Somebody else has changed this key since you began");
    await see("+theirs");
    await checkAccessible();
    assert.equal((await client.get("app/limit"))?.text(), "theirs");
    await press("Replace their change");
    await see(/^mine\s+two$/);
    await press("Delete");
    const saved = await client.get("app/limit");
    assert.deepEqual([saved?.text(), saved?.lease], ["mine\r\ntwo", lease]);
    await page.getByRole("dialog").getByRole("button", { name: "Delete" }).press("Enter");
    await see("There is no key here");
  });

  test("Rules: validated as one types, tried, applied, compared and rolled back", async () => {
    const editor = page.getByLabel("Rules in YAML");
    const rule = (key: string): string =>
      `rules:\n  - name: ${markup}\n    match: hits_total\n    ${key}: [pod]\n    dropInputs: true\n    interval: 1m\n`;
    await open("rules");
    await replaceText(editor, rule("withot"));
    await see(/Line 4: .*withot/);
    await replaceText(editor, rule("without"));
    await see("no problems");
    await page.getByLabel("Series, one a line").fill('hits_total{pod="a"}\nhits_total{pod="b"}');
    await press("Explain");
    await see(`rule "${markup}"`, page.getByLabel("Result"));
    const alert = "groups: [{name: a, rules: [{alert: A, expr: 'sum by (pod) (hits_total) > 1'}]}]";
    await page
      .locator("[type=file]")
      .setInputFiles({ name: "alerts.yaml", mimeType: "text/yaml", buffer: Buffer.from(alert) });
    await press("Dry run");
    await see("2 vanish");
    await see("1 appear");
    await see("alerts.yaml:1");
    await checkAccessible();
    await replaceText(editor, rule("by"));
    await page.getByLabel("Result").waitFor({ state: "detached" });
    for (const [version, text] of [
      [2, rule("without")],
      [3, rule("by")],
    ] as const) {
      await replaceText(editor, text);
      await press("Review and apply");
      await see(markup, page.getByLabel("Changes"));
      await page.getByLabel("Reason").fill(`why ${markup}`);
      await press("Apply");
      await see(`is at version ${version}`);
      await see(new RegExp(`^Version ${version}$`));
    }
    await replaceText(editor, rule("by").replace("pod", "job"));
    await follow("History");
    await see("What version 3 has changed");
    await see(`why ${markup}`, row("Version 2"));
    await checkAccessible();
    await press("Roll back to 2");
    await press("Roll back");
    await see("back to version 2", row("Version 4"));
    await follow("Cluster");
    await see("members running");
    await follow("Rules");
    await see("Somebody else has stored version 4");
    await press("Review and apply");
    await see(markup, page.getByLabel("Changes"));
    await press("Apply");
    await see("it is at version 4, not 3");
    await press("Cancel");
    await press("Discard");
    assert.match(await editor.innerText(), /without/);
  });

  test("Cluster: a backup, a member that dies meanwhile, and then the console's own", async () => {
    await client.put("kept", "in the backup");
    await open("cluster");
    await see("3 of 3");
    assert.equal(await page.locator(".rows a").count(), 3);
    const [download] = await Promise.all([
      page.waitForEvent("download"),
      press("Download a backup"),
    ]);
    assert.match(download.suggestedFilename(), /^quorate-\d{8}T\d{6}Z\.db$/);
    assert.ok((await readFile(await download.path())).includes("in the backup"));
    await checkAccessible();
    await cluster.member(2).kill();
    await see("2 of 3");
    await see(/^down$/, page.locator(".card", { hasText: "m2" }));
    await follow("Overview");
    await page.locator("summary", { hasText: "m2" }).first().press("Enter");
    await see("The charts lack m2");
    await checkAccessible();
    // To the page, these addresses are those of members behind `quoratectl console`.
    await page.route("**/api/cluster", async (route) => {
      const body = await (await route.fetch()).text();
      await route.fulfill({ body: body.replaceAll("http://", "https://") });
    });
    await follow("Cluster");
    await see(`https://${cluster.member(1).endpoint}`);
    assert.equal(await page.locator(".rows a").count(), 0);
    await page.unrouteAll({ behavior: "ignoreErrors" });
    await cluster.member(2).start();
    await see("3 of 3");
    await cluster.member(0).kill();
    await see(/This member does not respond. This is what was known \d+ s ago/);
    await checkAccessible();
    await cluster.member(0).start();
    await page.getByRole("alert").waitFor({ state: "detached" });
  });

  test("a user with a narrow role signs in, and sees and changes only what that allows", async () => {
    const { auth } = client;
    const user = `ann ${markup}`;
    await client.put("team/secret", "hidden");
    await client.put("team/shop/limit", "5");
    await auth.userAdd({ name: "root", password: "pass" });
    await auth.userGrantRole({ user: "root", role: "root" });
    await follow("Access");
    await press("New role");
    await confirm("Add", { Name: `role ${markup}` });
    for (const prefix of ["team/", "team/shop/"]) {
      await press("Grant permission");
      await confirm("Grant", { "Key or prefix": prefix });
    }
    await press("Revoke team/…");
    await confirm("Revoke");
    await press("New user");
    await confirm("Add", { Name: user, Password: "pass" });
    await pressIn(row(user), "Grant role");
    await page.getByRole("dialog").getByLabel("Role").selectOption(`role ${markup}`);
    await confirm("Grant");
    await see(`role ${markup}`, row(user));
    await checkAccessible();
    await auth.authEnable({});
    await page.getByLabel("User", { exact: true }).fill(user);
    await page.getByLabel("Password").fill("wrong");
    await press("Sign in");
    await see("The user name or password is wrong");
    await checkAccessible();
    await page.getByLabel("Password").fill("pass");
    await press("Sign in");
    await see(user, page.getByRole("banner"));
    await see("read team/shop/…", row(`role ${markup}`));
    assert.equal(await row("root").count(), 0);
    assert.equal(await page.getByRole("main").getByRole("button").count(), 0);
    await follow("Overview");
    await see("Not checked");
    await follow("Services");
    await see("a user needs the permission to read /quorate/catalog/");
    await follow("Rules");
    await see("The store denies this user the permission");
    await open("keys?key=team/secret");
    await see("The store denies this user the permission");
    await see("Only keys that you may read");
    assert.deepEqual(await page.locator(".entries a").allTextContents(), ["team/1 key"]);
    await open("keys?key=team/shop/limit");
    await press("Edit");
    await press("Save");
    await see("The store denies this user the permission");
    await follow("Services");
    const root = toBytes("/quorate/catalog/");
    await using admin = connect({
      endpoints: cluster.endpoints,
      auth: { user: "root", password: "pass" },
    });
    await admin.auth.roleGrantPermission({
      name: `role ${markup}`,
      perm: { permType: 0, key: root, rangeEnd: prefixEnd(root) },
    });
    await see("are left out");
    await open("keys?view=new");
    await page.getByLabel("Value").fill("unsaved");
    await follow("Cluster");
    await press("Sign out");
    await see('You have not saved the form "New key"');
    await press("Cancel");
    await page.goBack();
    assert.equal(await page.getByLabel("Value").inputValue(), "unsaved");
    const token = await page.evaluate<string>("sessionStorage.token");
    await press("Sign out");
    await press("Discard and sign out");
    await see("Sign in to Quorate");
    for (const endpoint of cluster.endpoints) {
      await using direct = connect({ endpoints: endpoint });
      await using former = direct.withToken(token);
      // A linearizable read makes the member apply the sign-out.
      await former.get("team/shop/limit").catch(() => undefined);
      await assert.rejects(former.get("team/shop/limit"), { code: "invalid-auth-token" }, endpoint);
    }
  });
});
