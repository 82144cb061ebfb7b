/**
 * The console in a real browser, on Quorate and on etcd: typed text is never lost, no verdict
 * outlives its cause, and each error names its cause. The tests of one store build on each other.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import type { Locator, Page } from "playwright-core";
import { type Client, connect } from "@quorate/client";
import { startAgent } from "../support/agent-program.ts";
import { checkView, launchBrowser, replaceText } from "../support/browser.ts";
import { ChildProgram } from "../support/child-program.ts";
import { freePorts } from "../support/free-port.ts";
import { startStore, storeMissing } from "../support/store.ts";
import { keepSending } from "../support/traffic/shop.ts";

const waitMillis = 60_000;
const rules =
  "rules:\n  - match: hits_total\n    without: [pod]\n    type: counter\n    interval: 1m\n";

let cleanups: AsyncDisposableStack;
let client: Client;
let endpoint = "";
let site = "";
let page: Page;

const open = (place: string): Promise<unknown> => page.goto(`${site}#/${place}`);
const find = (text: string | RegExp): Locator =>
  page.getByText(text).filter({ visible: true }).first();
const see = (text: string | RegExp): Promise<void> => find(text).waitFor();
const seeNo = (text: string | RegExp): Promise<void> => find(text).waitFor({ state: "hidden" });
const press = (name: string): Promise<void> =>
  page.getByRole("button", { name, exact: true }).last().click();
const editor = (): Locator => page.getByLabel("Rules in YAML");
const row = (text: string): Locator => page.getByRole("row").filter({ hasText: text });

function start(name: string, ...words: string[]): ChildProgram {
  const path = join(import.meta.dirname, "../../node_modules/.bin", name);
  const all = [...words, `--endpoints=${endpoint}`];
  return cleanups.use(new ChildProgram(path, all, { timeoutMillis: 600_000 }));
}

async function apply(text: string): Promise<void> {
  await replaceText(editor(), text);
  await press("Review and apply");
  await press("Apply");
}

async function signIn(password: string): Promise<void> {
  await page.getByLabel("User", { exact: true }).fill("root");
  await page.getByLabel("Password", { exact: true }).fill(password);
  await press("Sign in");
  await seeNo("Sign in to Quorate");
}

async function keepsForms(): Promise<void> {
  await client.put("taken", "old");
  await open("keys?view=new");
  await page.getByLabel("Key", { exact: true }).fill("taken");
  await page.getByLabel("Value").fill("typed");
  await page.getByRole("link", { name: "taken" }).click();
  await see(/^old$/);
  await page.getByRole("link", { name: "New key" }).click();
  await press("Create");
  await see("The key taken exists");
  await page.getByLabel("Key", { exact: true }).fill("free");
  await press("Create");
  await see(/^typed$/);
  await page.getByRole("link", { name: "New key" }).click();
  await page.getByRole("button", { name: "Create" }).waitFor();
  assert.equal(await page.getByRole("textbox", { name: "Value" }).inputValue(), "");

  await open("access?view=tokens");
  await press("New policy");
  await page.getByLabel("Rules").fill("half a policy");
  await page.keyboard.press("Escape");
  await page.locator("dialog").waitFor({ state: "detached" });
  await press("New policy");
  await see("what you typed earlier");
  assert.equal(await page.getByLabel("Rules").inputValue(), "half a policy");
  await press("Cancel");
  await page.locator("dialog").waitFor({ state: "detached" });
  await press("New policy");
  assert.equal(await page.getByLabel("Rules").inputValue(), "");
  await press("Cancel");
}

async function judgesRules(): Promise<void> {
  await open("rules");
  await apply(rules);
  await see("Cut-over:");
  await see(/^Version 2$/);
  await apply(`# Why we do this\n${rules}`);
  await see("The text is stored");
  await page.reload();
  await see("# Why we do this");

  await page.getByLabel("Series, one a line").fill('hits_total{pod="a"}');
  await press("Dry run");
  await page.getByLabel("Result").waitFor();
  await see("no problems");
  await page.route("**/rules/validate", (route) => route.abort(), { times: 1 });
  await replaceText(editor(), rules.replace("pod", "job"));
  await see("This text is not checked");
  assert.equal(await page.getByLabel("Result").count(), 0);
  assert.equal(await find("no problems").count(), 0);
  await press("Check again");
  await see("no problems");
  await editor().press("ControlOrMeta+A");
  await editor().press("Delete");
  await see('The text is empty. To delete all rules, write "rules: []"');

  await apply(rules.replace("pod", "job"));
  await see("is at version 3");
  await page.getByRole("link", { name: "History" }).click();
  await press("Roll back to 2");
  await press("Roll back");
  await see("back to version 2");
  await row("Version 3").getByText("replaced before its cut-over").waitFor();
  await page.getByRole("link", { name: "Editor" }).click();
  await see(/^Version 4$/);
  await seeNo("Cut-over:");
}

async function namesMaintenance(): Promise<void> {
  await using _agent = await startAgent([`--endpoints=${endpoint}`, "--node=host-1"]);
  await open("nodes?name=host-1");
  await press("Start maintenance");
  await press("Start maintenance");
  await see("End maintenance of the node");
  await open("overview");
  await see(/In maintenance.*1 node/);
  await page.getByRole("link", { name: "1 node", exact: true }).click();
  await page.getByRole("link", { name: "host-1" }).click();
  await press("End maintenance of the node");
  await see("Start maintenance");
}

async function followsAggregators(): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), "quorate-console-"));
  cleanups.defer(() => rm(folder, { recursive: true }));
  let refusal = { status: 403, text: "the account is suspended" };
  const receiver = createServer((request, response) => {
    request.resume().on("end", () => response.writeHead(refusal.status).end(refusal.text));
  });
  await once(receiver.listen(0, "127.0.0.1"), "listening");
  cleanups.defer(() => void receiver.close());
  const target = `--remote-write-url=http://127.0.0.1:${(receiver.address() as AddressInfo).port}/`;
  const [first, second, entrance = ""] = (await freePorts(3)).map(
    (port) => `http://127.0.0.1:${port}`,
  );
  const serve = async (id: string, url = "", ...flags: string[]): Promise<ChildProgram> => {
    const program = start("quorate-aggregator", `--id=${id}`, `--listen-url=${url}`, ...flags);
    await program.errorOutput(/"serving"/);
    return program;
  };
  const [, follower, router] = await Promise.all([
    serve("a-1", first, target, `--data-dir=${folder}/1`),
    serve("a-2", second, target, `--data-dir=${folder}/2`),
    serve("r-1", entrance, "--role=router"),
  ]);
  await open("aggregators");
  await row("r-1").getByText("routing").waitFor();
  await see("In sync with the leader");
  {
    await using _sender = keepSending(entrance);
    await see(/Failing: .*403/);
    refusal = { status: 400, text: "out of bounds" };
    await see(/Refused.* samples.*out of bounds/);
  }
  await Promise.all([follower[Symbol.asyncDispose](), router[Symbol.asyncDispose]()]);
  await see("No response from a-2");
  await row("a-2").getByText("no response").first().waitFor();
  await row("r-1").getByText("no answer").waitFor();
  await checkView(page);
}

async function keepsEditsAcrossSessions(isEtcd: boolean): Promise<void> {
  await client.auth.userAdd({ name: "root", password: "pass" });
  await client.auth.roleAdd({ name: "root" });
  await client.auth.userGrantRole({ user: "root", role: "root" });
  await open("keys?view=new");
  await page.getByRole("textbox", { name: "Value" }).fill("unsaved");
  await client.auth.authEnable({});
  await signIn("pass");
  await press("Sign out");
  await see('You have not saved the form "New key"');
  await press("Cancel");
  assert.equal(await page.getByRole("textbox", { name: "Value" }).inputValue(), "unsaved");

  await using former = client.withToken(await page.evaluate<string>("sessionStorage.token"));
  await former.get("taken");
  await press("Sign out");
  await press("Discard and sign out");
  await see("Sign in to Quorate");
  if (isEtcd) return await see("This store cannot end a token early");
  assert.equal(await find("a copy of it may work").count(), 0);
  await assert.rejects(former.get("taken"), { code: "invalid-auth-token" });
}

for (const kind of ["quorate", "etcd"] as const)
  describe(`the console on ${kind}`, { skip: storeMissing(kind) }, () => {
    before(async () => {
      cleanups = new AsyncDisposableStack();
      const cluster = cleanups.use(await startStore(kind, 1, { flags: ["--bcrypt-cost=4"] }));
      endpoint = cluster.member(0).endpoint;
      client = cleanups.use(connect({ endpoints: endpoint, defaultDeadlineMillis: waitMillis }));
      const program = start("quoratectl", "console", "--listen=127.0.0.1:0");
      site = /http\S+\/console\//.exec(await program.errorOutput(/Ctrl-C/))?.[0] ?? "";
      page = await cleanups.use(await launchBrowser()).newPage();
      page.setDefaultTimeout(waitMillis);
    });
    after(() => cleanups.disposeAsync());

    test("a form keeps its text until it is saved or cancelled", keepsForms);
    test("the editor keeps comments, and shows verdicts only on the present rules", judgesRules);
    test("the overview names a node in maintenance", namesMaintenance);
    test("a refusing receiver and a lost replica are named", followsAggregators);
    test("an edit outlasts signing in, and signing out ends the token or says that it cannot", () =>
      keepsEditsAcrossSessions(kind === "etcd"));
  });
