/**
 * The page "Savings" in a real browser, with TLS and users. The tests build on each other, and all
 * that need an aggregator run in the minute before the first rule comes into force.
 */
import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, describe, test } from "node:test";
import type { Locator, Page } from "playwright-core";
import { connect, prefixEnd, toBytes } from "@quorate/client";
import { checkView, launchBrowser, replaceText } from "../support/browser.ts";
import { issue, save } from "../support/certificates.ts";
import { ChildProgram } from "../support/child-program.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";
import { keepSending } from "../support/traffic/shop.ts";

const markup = "<img src=x onerror=alert(1)>";
const conflict = /removes pod from requests_total\.\s*That breaks ".*Pods/;
const waitMillis = 90_000;
const bin = (name: string): string => join(import.meta.dirname, "../../node_modules/.bin", name);

const cleanups: (() => unknown)[] = [];
const faults: string[] = [];
let folder = "";
let origin = "";
let aggregator = "";
let storeFlags: readonly string[];
/** The pages of a user who may change rules, and of one who may only read them. */
let page: Page;
let viewer: Page;

const see = (text: string | RegExp, within: Page | Locator = page): Promise<void> =>
  within.getByText(text).filter({ visible: true }).first().waitFor();
const open = (place: string): Promise<unknown> => page.goto(`${origin}/console/#/${place}`);
const row = (text: string): Locator => page.getByRole("row").filter({ hasText: text });
const button = (name: string): Locator =>
  page.getByRole("button", { name, exact: true, disabled: false });

/** Clicks a target, which must be on the screen without any scrolling. */
async function clickInView(target: Locator): Promise<void> {
  const box = await target.boundingBox();
  assert.ok(
    box && box.x >= 0 && box.y >= 0 && box.x + box.width <= 1_280 && box.y + box.height <= 800,
    JSON.stringify(box),
  );
  assert.equal(
    await page.evaluate("scrollY + (document.querySelector('dialog')?.scrollTop ?? 0)"),
    0,
  );
  await target.click();
}

async function ctl(...words: string[]): Promise<string> {
  const { stdout, stderr, code } = await ChildProgram.run(
    bin("quoratectl"),
    [...storeFlags, ...words],
    { timeoutMillis: waitMillis },
  );
  assert.equal(code, 0, stderr);
  return stdout;
}

/** Stores a dashboard with one panel, as a timer would. */
async function addDashboard(title: string, expr: string): Promise<void> {
  const path = join(folder, `${title}.json`);
  await writeFile(path, JSON.stringify({ title, panels: [{ title, targets: [{ expr }] }] }));
  await ctl("rules", "readers", "refresh", `--expressions=${path}`);
}

function panel(name: string, expr: string): object {
  return { name, text: JSON.stringify({ panels: [{ title: name, targets: [{ expr }] }] }) };
}

/** Posts to the API as the user of a page. */
function statusOf(from: Page, path: string, body: object): Promise<number> {
  return from.evaluate(`fetch("api/${path}", {
    method: "POST",
    body: ${JSON.stringify(JSON.stringify(body))},
    headers: { Authorization: "Bearer " + sessionStorage.token, "Quorate-User": sessionStorage.user },
  }).then(({ status }) => status)`);
}

async function signIn(own: Page, user: string, place: string): Promise<void> {
  own.setDefaultTimeout(waitMillis);
  own.on("pageerror", (error) => faults.push(error.message));
  own.on("console", (line) => line.text().startsWith("Failed to load") || faults.push(line.text()));
  await own.goto(`${origin}/console/#/${place}`);
  await own.getByLabel("User", { exact: true }).fill(user);
  await own.getByLabel("Password").fill("pass");
  await own.getByRole("button", { name: "Sign in" }).click();
}

describe("the page Savings", () => {
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "quorate-savings-"));
    cleanups.push(() => rm(folder, { recursive: true }));
    const ca = issue("ca", { isCa: true });
    const own = issue("member", { issuer: ca, hosts: ["127.0.0.1"] });
    const { certFile, keyFile } = save(folder, { ...own, cert: own.cert + ca.cert });
    const cluster = await ClusterProcesses.start(1, {
      clientScheme: "https",
      flags: [
        `--cert-file=${certFile}`,
        `--key-file=${keyFile}`,
        "--bcrypt-cost=4",
        `--audit-log=${folder}/audit`,
      ],
    });
    cleanups.push(() => cluster.close());
    origin = `https://${cluster.member(0).endpoint}`;
    await using client = connect({
      endpoints: [origin],
      tls: { ca: ca.cert },
      defaultDeadlineMillis: waitMillis,
    });
    for (const [name, permType] of [["root"], ["ann", 2], ["bob", 0]] as const) {
      await client.auth.userAdd({ name, password: "pass" });
      await client.auth.roleAdd({ name });
      await client.auth.userGrantRole({ user: name, role: name });
      if (permType === undefined) continue;
      for (const key of ["_kv/", "quorate-aggregator/"].map(toBytes))
        await client.auth.roleGrantPermission({
          name,
          perm: { permType, key, rangeEnd: prefixEnd(key) },
        });
    }
    await client.auth.authEnable({});
    await writeFile(join(folder, "password"), "pass");
    await writeFile(join(folder, "tokens"), "secret\n");
    storeFlags = [
      `--endpoints=${origin}`,
      `--cacert=${save(folder, ca).certFile}`,
      "--user=root",
      `--password-file=${folder}/password`,
    ];
    const [instance = "", entrance = ""] = (await freePorts(2)).map(
      (port) => `http://127.0.0.1:${port}`,
    );
    aggregator = instance;
    const start = (...flags: string[]): Promise<string> => {
      const all = [...storeFlags, `--sender-token-file=${folder}/tokens`, ...flags];
      const program = new ChildProgram(bin("quorate-aggregator"), all, { timeoutMillis: 600_000 });
      cleanups.push(() => program[Symbol.asyncDispose]());
      return program.errorOutput(/"serving"/);
    };
    const [browser] = await Promise.all([
      launchBrowser().then((each) => (cleanups.push(() => each.close()), each)),
      start(
        ...["--id=a-1", `--listen-url=${instance}`, `--data-dir=${folder}/a`],
        ...["--remote-write-url=none", "--originals=send", "--lateness=2s"],
      ),
      start("--role=router", "--id=r-1", `--listen-url=${entrance}`),
      // The short range gives the rule a short interval, so its first result comes soon.
      addDashboard("Codes", "sum by (code) (rate(requests_total[1m]))"),
    ]);
    const sender = keepSending(entrance);
    cleanups.push(() => sender[Symbol.asyncDispose]());
    const options = { ignoreHTTPSErrors: true, viewport: { width: 1_280, height: 800 } };
    [page, viewer] = await Promise.all([browser.newPage(options), browser.newPage(options)]);
  });

  afterEach(async () => {
    assert.deepEqual(faults.splice(0), []);
    assert.equal(await page.locator('img[src="x"]').count(), 0);
  });

  after(async () => {
    for (const cleanup of cleanups.toReversed()) await cleanup();
  });

  test("three clicks lead from the overview to the costliest metric's rule", async () => {
    // A user who may not see the series comes first, and must not spoil the sample for the next.
    await signIn(viewer, "bob", "savings");
    await see("you need the permission to write quorate-aggregator/", viewer);
    await see("needs the permission to read and write quorate-aggregator/", viewer);
    await signIn(page, "ann", "overview");
    await clickInView(page.getByRole("link", { name: /series in and out.*320 → 320/ }));
    await clickInView(button("Review requests_total"));
    await see("requests_total: sum without instance, pod");
    const review = await page.getByRole("dialog").innerText();
    assert.equal(review.split("requests_total").length, 2, review);
    await clickInView(button("Apply"));
    await see(/the rule "requests_total" .* is at version 2/);
    await see("series out, from the cut-over in");
  });

  test("the editor of rules completes keys, outputs, metrics and labels", async () => {
    await open("rules");
    const editor = page.getByLabel("Rules in YAML");
    await replaceText(editor, "rules:");
    for (const [typed, offered] of [
      ["\n- mat", "match"],
      ["queue_l", "queue_length"],
      ["\nwitho", "without"],
      ["[inst", "instance"],
      ["]\noutputs: [stdd", "stddev"],
    ] as const) {
      await editor.pressSequentially(typed);
      await page.getByRole("option", { name: offered, exact: true }).click();
    }
    await editor.pressSequentially("] # a/b");
    assert.match(
      await editor.innerText(),
      /^rules:\n *- match: queue_length\n +without: \[instance\]\n +outputs: \[stddev\] # a\/b$/,
    );
    await see(/Line 4: .*stddev/);
    const colourOf = (text: string): Promise<string> =>
      editor
        .getByText(text)
        .evaluate((node) => node.ownerDocument.defaultView.getComputedStyle(node).color);
    assert.notEqual(await colourOf("without"), await colourOf("# a/b"));
    await button("Discard").click();
  });

  test("the aggregators are listed, and the link to the former tab shows what the rule saves", async () => {
    await open("rules?view=aggregators");
    await see("leader", row("a-1"));
    await see(/^[1-9][\d,.]* samples a second$/, page.locator(".step", { hasText: "Senders" }));
    await see(/Newest sample: \d+ s old/);
    await see("routing", row("r-1"));
    await checkView(page);
    await open("rules?view=savings");
    await see('the stored rule "requests_total" covers it');
    await see("No rule to suggest");
    await see('could be "/users/:id"');
    await see("203", page.locator(".figure", { hasText: "series out" }));
    await see(/^120$/, page.getByLabel("Rules by what they save"));
  });

  test("once the readers are forgotten, the advice and its review say that none is known", async () => {
    await page.getByRole("button", { name: /^Forget .*Codes/ }).click();
    await button("Forget").click();
    await see("No dashboards or alerts are known");
    await see("readers unknown", row("hits_total"));
    await button("Review hits_total").click();
    await see("Unknown queries that need");
    await button("Apply anyway").waitFor();
  });

  test("a review is made anew if a reader was stored since it began", async () => {
    const dashboards = [panel("late.json", "sum by (pod) (rate(hits_total[10m]))")];
    assert.equal(await statusOf(page, "rules/readers", { dashboards }), 200);
    await button("Apply anyway").click();
    await see("The stored readers have changed");
    await see(/That breaks .*late\.json/, page.getByRole("dialog"));
    await see(/refused.*set-aside "late\.json"/, page.getByRole("dialog"));
    await button("Cancel").click();
  });

  test("an upload replaces only an equal file, and what cannot be read is named", async () => {
    const upload = (...dashboards: object[]): Promise<number> =>
      statusOf(page, "rules/readers", { dashboards });
    const statuses = await Promise.all([
      upload(panel("late.json", "up"), panel("one.json", "up")),
      upload(panel("late.json", "up"), panel("typo.json", "sum(up")),
    ]);
    assert.deepEqual(statuses, [200, 200]);
    const file = { name: "one.json", mimeType: "text/json", buffer: Buffer.from("{") };
    await page.getByLabel("Add dashboards").setInputFiles(file);
    await see(/Nothing was stored\.\s+one\.json:1: /);
    await see(/Not checked against the rules: .*typo\.json.*no PromQL/);
    await button("Suggest dropping them").waitFor();
    for (const name of ["late.json (2)", "late.json", "one.json", "typo.json"]) {
      await see(
        /^1$/,
        page.getByLabel("Stored readers").getByRole("row").filter({ hasText: name }),
      );
      await button(`Forget ${name}`).click();
      await button("Forget").click();
      await button(`Forget ${name}`).waitFor({ state: "detached" });
    }
  });

  test("uploads and the price are kept, and the advice follows them", async () => {
    const rules = [
      { alert: `Hits ${markup}`, expr: "sum(rate(hits_total[10m])) > 1" },
      { alert: "Full", expr: "max(queue_length) > 1" },
      { alert: "PodFull", expr: "queue_length > 9" },
    ];
    const buffer = Buffer.from(JSON.stringify({ groups: [{ name: "shop", rules }] }));
    await page
      .getByLabel("Add dashboards")
      .setInputFiles({ name: "shop.json", mimeType: "text/json", buffer });
    await see(/\d+ s ago/, page.getByRole("row", { name: /^shop\.json upload/ }));
    await button("Set a price").click();
    await page.getByLabel("Price; 0").fill("8");
    await button("Save").click();
    await see("$0.94");
    await page.getByLabel("Scrape interval").fill("10");
    await page.getByLabel("Scrape interval").blur();
    await page.reload();
    assert.equal(await page.getByLabel("Scrape interval").inputValue(), "10");
    await see("max without (instance, pod) (queue_length) > 9");
    await see("would save a further 80 series, or $0.64 a month");
    await button("Suggest dropping them").click();
    await see("dropped", row("debug_bytes"));
    const advised = page.getByRole("group", { name: "Suggested rules" }).locator("code");
    assert.deepEqual(await advised.allTextContents(), ["debug_bytes", "views_total", "hits_total"]);
    await advised.last().click();
    await see(`Hits ${markup}`, row("hits_total"));
    await button("Review hits_total").click();
    await see(`Alerts that read these metrics: Hits ${markup}`);
    await see("The rules and the dry run in full");
    await page.getByText("The rules and the dry run in full").click();
    await see("instance, pod", page.getByLabel("Changes"));
    await checkView(page);
    await button("Cancel").click();
  });

  test("the costliest reader is named, and can be set aside with a reason", async () => {
    await button("Set aside PodFull").click();
    await page.getByLabel("Why does it not matter?").fill(markup);
    await button("Set aside").click();
    await see(markup, page.getByLabel("Readers that are set aside"));
    await button("Review queue_length").waitFor();
    await checkView(page);
    assert.equal(await statusOf(viewer, "rules/set-aside", { name: "Full", reason: "x" }), 403);
    await button("Count again PodFull").click();
    await button("Count again").click();
    await button("Set aside PodFull").waitFor();
  });

  test("a metric without metadata or a suggestion opens to its labels and a rule", async () => {
    await page.getByLabel("Metrics that none").selectOption("keep");
    const metric = page
      .getByLabel("Other metrics")
      .getByRole("row")
      .filter({ hasText: "debug_bytes" });
    await metric.locator("summary").click();
    await see("pod: 40 values", metric);
    await checkView(page);
    await button("Review this rule").click();
    await see("debug_bytes: maximum of gauges without instance, pod");
    await see("164", page.locator(".figure", { hasText: "would be sent" }));
    await button("Cancel").click();
  });

  test("a later dashboard that needs a removed label is named, also to a user who may only read", async () => {
    await addDashboard("Pods", "sum by (pod) (rate(requests_total[10m]))");
    await see(conflict, viewer);
    // This user gets no advice, so files would be of no use.
    assert.equal(await viewer.getByLabel("Add dashboards").count(), 0);
    assert.equal(await viewer.getByRole("button", { name: /Mend|Forget|price/ }).count(), 0);
    const mend = { namespace: "default", version: 2, rule: "requests_total" };
    assert.equal(await statusOf(viewer, "rules/mend", mend), 403);
    assert.equal(await statusOf(page, "rules/mend", { ...mend, version: 1 }), 409);

    await page.getByRole("link", { name: "Overview" }).click();
    await see("saves $0.94 a month");
    await see("See the conflicts");
    await checkView(page);
    await page.getByRole("link", { name: "See the conflicts" }).click();
    await see(conflict);
    await see("may cost all that the rule saves: 117 series, or $0.94 a month");
    await checkView(page);
  });

  test("the rule comes into force", async () => {
    const headers = { authorization: "Bearer secret" };
    await until(3 * waitMillis, "results of the rule", async () => {
      await page.waitForTimeout(1_000);
      const results = await (await fetch(`${aggregator}/results`, { headers })).text();
      return results.includes('requests_total{code="500",job="shop"}') || undefined;
    });
    await see(/sent in their place 3$/, page.getByLabel("The saving over time"));
    await see("Aggregation saves 117 series now");
    await viewer.goto(`${origin}/console/#/rules?view=aggregators`);
    await see("120 series become 3", viewer);
    await viewer.goBack();
    await see(conflict, viewer);
  });

  test("one click mends the rule, and the change is audited", async () => {
    await clickInView(button("Mend requests_total"));
    await see("is at version 3");
    await see('At the cut-over, the results of "requests_total" get other labels');
    await viewer.getByText(conflict).waitFor({ state: "detached" });
    assert.match(await ctl("rules", "history", "default"), /ann.*readers need it/s);
    const audited = (await readFile(join(folder, "audit"), "utf8")).split("\n");
    assert.match(
      audited.findLast((line) => line.includes("_kv/")) ?? "",
      /"user":"ann".*"via":"console"/,
    );
  });
});
