/**
 * Publishes to registries on loopback, and uses what arrived. Needs Prometheus, docker-registry,
 * buildah and Helm.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { basename, join } from "node:path";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { hashSync } from "@node-rs/bcrypt";
import { parse } from "yaml";
import { root } from "../support/documents.ts";
import { binaries } from "../support/api-server.ts";
import { issue, save } from "../support/certificates.ts";
import { ChildProgram, type ProgramEnd } from "../support/child-program.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { freePorts } from "../support/free-port.ts";
import { released, run, scratchFolder } from "../support/installation.ts";
import { Prometheus } from "../support/prometheus.ts";

type Settings = Readonly<Record<string, string>>;

const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
  readonly version: string;
};
const user = "owner";
const password = "a password";
const timeoutMillis = 800_000;

function publish(settings: Settings, files: readonly string[] = []): Promise<ProgramEnd> {
  const script = join(root, ".scripts/release/publish.ts");
  const environment = { PATH: [binaries || [], process.env["PATH"]].flat().join(":"), ...settings };
  return ChildProgram.run(process.execPath, [script, ...files], { environment, timeoutMillis });
}

async function assertPublishes(settings: Settings, files: readonly string[]): Promise<void> {
  const { code, stderr } = await publish(settings, files);
  assert.equal(code, 0, stderr);
}

async function assertRefuses(settings: Settings, files: string[], reason: RegExp): Promise<void> {
  const { code, stdout, stderr } = await publish(settings, files);
  assert.match(stderr, reason);
  assert.deepEqual({ code, stdout }, { code: 1, stdout: "" }, stderr);
}

function imageAndChart(host: string) {
  return {
    IMAGE_REPOSITORY: `${host}/team/quorate`,
    IMAGE_USER: user,
    IMAGE_PASSWORD: password,
    CHART_REGISTRY: `${host}/team/charts`,
    CHART_USER: user,
    CHART_PASSWORD: password,
  };
}

test("without a destination nothing happens, and each one with wrong settings says so", async () => {
  assert.deepEqual(await publish({ NPM_TOKEN: "a" }), { code: 0, stdout: "", stderr: "" });
  const host = `127.0.0.1:${(await freePorts(1))[0]}`;
  const all = { NPM_REGISTRY: `http://${host}`, NPM_TOKEN: "a", ...imageAndChart(host) };
  for (const [change, reason] of [
    [{ NPM_TOKEN: "" }, /quorate needs a job with the permission "id-token: write"/],
    [{ IMAGE_USER: "" }, /IMAGE_REPOSITORY is set, but not the secret IMAGE_USER/],
    [{ CHART_PASSWORD: "" }, /CHART_REGISTRY is set, but not the secret CHART_PASSWORD/],
    [{ NPM_REGISTRY: host }, /NPM_REGISTRY must be a URL/],
    [{ IMAGE_REPOSITORY: "team/quorate" }, /IMAGE_REPOSITORY must be HOST\/PATH/],
    [{ CHART_REGISTRY: `oci://${host}/team` }, /CHART_REGISTRY must be HOST\/PATH/],
    [{ IMAGE_REPOSITORY: "" }, /CHART_REGISTRY needs IMAGE_REPOSITORY/],
    [{ CHART_REGISTRY: `${host}/team` }, /the chart would replace the image/],
    // Each destination has had its turn.
    [{}, /the file quorate-client-[^]*the file quorate-[^]*\.image\.tar[^]*Cannot run helm/],
  ] as const)
    await assertRefuses({ ...all, ...change }, [], reason);
});

test("a job that the registry trusts publishes without a stored token", async () => {
  const arrived: string[] = [];
  await using server = createServer(({ method, url = "", headers }, response) => {
    const send = (status: number, body: object) =>
      response.writeHead(status).end(JSON.stringify(body));
    if (url.startsWith("/identity")) return send(200, { value: "identity" });
    if (url.includes("/oidc/") && headers.authorization === "Bearer identity")
      return send(200, { token: "exchanged" });
    if (method !== "PUT" || headers.authorization !== "Bearer exchanged") return send(404, {});
    arrived.push(url);
    return send(200, {});
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const job = {
    GITHUB_ACTIONS: "true",
    ACTIONS_ID_TOKEN_REQUEST_URL: `${url}/identity`,
    ACTIONS_ID_TOKEN_REQUEST_TOKEN: "job",
  };
  const files = ["quorate-VERSION.tgz", "quorate-client-VERSION.tgz"].map(released);
  await assertPublishes({ NPM_REGISTRY: url, ...job }, files);
  assert.deepEqual(arrived, ["/quorate-client", "/quorate"]);
});

test(
  "the npm packages",
  { skip: process.platform !== "linux" && "the workflow has Prometheus on Linux only" },
  async (t) => {
    const url = `http://127.0.0.1:${(await freePorts(1))[0]}`;
    await using _registry = await startVerdaccio(url);
    const response = await fetch(`${url}/-/user/org.couchdb.user:${user}`, {
      method: "PUT",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ name: user, password }),
    });
    const { token } = (await response.json()) as { token: string };
    const settings = { NPM_REGISTRY: url, NPM_TOKEN: token };
    const whole = released("quorate-VERSION.tgz");
    const client = released("quorate-client-VERSION.tgz");
    const flags = [`--registry=${url}`, `--cache=${scratchFolder()}`, "--no-audit"];

    await t.test("are published with the token, and again only with the same content", async () => {
      await assertRefuses({ ...settings, NPM_TOKEN: "wrong" }, [whole, client], /E401/);
      await assertPublishes(settings, [whole, client]);
      await assertPublishes(settings, [whole, client]);
      const other = join(scratchFolder(), basename(client));
      copyFileSync(whole, other);
      const { code, stdout, stderr } = await publish(settings, [whole, other]);
      assert.match(stderr, /quorate-client@\S+ is published with other content/);
      assert.deepEqual([code, stdout], [1, `quorate@${version} is at ${url}/\n`]);
    });

    await t.test("one npx command prints what rules would save in a Prometheus", async () => {
      await using prometheus = await startPrometheus();
      const command = ["--yes", "--package=quorate", "quoratectl", "rules", "suggest"];
      const source = ["--ignore-stored", "--unread=aggregate", `--prometheus=${prometheus.url}`];
      const output = await run("npx", [...flags, ...command, ...source], scratchFolder());
      assert.match(output, /^# \d+ rules would save [\d,]+ of [\d,]+ series/);
      assert.match(output, /# Saves 19: 20 series become 1\.\n.*Busy.*\n.*go_goroutines/);
    });

    await t.test("the README's program runs with the installed client", async () => {
      const folder = scratchFolder();
      const readme = readFileSync(join(root, "README.md"), "utf8");
      const [, program = "", output] =
        /^```ts\n([^]*?)^```\s+```text output\n([^]*?)^```/m.exec(readme) ?? [];
      writeFileSync(join(folder, "package.json"), "{}");
      writeFileSync(join(folder, "cart.mjs"), program);
      await run("npm", ["install", ...flags, "quorate-client", "express"], folder);
      await using store = await ClusterProcesses.start(1);
      const where = [
        `QUORATE_APP_ENDPOINTS=${store.endpoints.join()}`,
        "QUORATE_APP_ADDRESS=127.0.0.1",
      ];
      assert.equal(await run("env", [...where, process.execPath, "cart.mjs"], folder), output);
    });
  },
);

test(
  "one tag has both images, the chart names it, and a second run changes neither",
  { skip: binaries === "" && "KUBERNETES_BINARIES names no folder with helm" },
  async () => {
    const folder = scratchFolder();
    const host = `127.0.0.1:${(await freePorts(1))[0]}`;
    const tls = save(folder, issue("registry", { isCa: true, hosts: ["127.0.0.1"] }));
    await using _registry = await startDockerRegistry(host, tls);
    const store = [`--root=${folder}/root`, `--runroot=${folder}/run`, "--storage-driver=vfs"];
    writeFileSync(
      join(folder, "Dockerfile"),
      "FROM scratch\nCOPY Dockerfile /\nHEALTHCHECK CMD true\n",
    );
    const files: string[] = [];
    for (const [cpu, arch] of Object.entries({ x64: "amd64", arm64: "arm64" })) {
      const file = join(folder, `quorate-${version}-linux-${cpu}.image.tar`);
      const flags = ["--format=docker", "--isolation=chroot", `--arch=${arch}`, `--tag=${arch}`];
      await run("buildah", [...store, "build", ...flags, "."], folder);
      await run("buildah", [...store, "push", arch, `docker-archive:${file}:quorate`], folder);
      files.push(file);
    }
    const settings = { ...imageAndChart(host), SSL_CERT_FILE: tls.certFile };
    const image = `${settings.IMAGE_REPOSITORY}:${version}`;
    const formats = [
      "application/vnd.docker.distribution.manifest.list.v2+json",
      "application/vnd.docker.distribution.manifest.v2+json",
      "application/vnd.oci.image.manifest.v1+json",
    ];
    const curl = ["--fail", "--cacert", tls.certFile, "--user", `${user}:${password}`];
    curl.push("--header", `accept: ${formats.join()}`);
    const get = (path: string) => run("curl", [...curl, `https://${host}/v2/team/${path}`], folder);
    const manifests = () =>
      Promise.all(["quorate", "charts/quorate"].map((name) => get(`${name}/manifests/${version}`)));

    const failed = await publish({ ...settings, IMAGE_PASSWORD: "wrong" }, files);
    assert.match(failed.stderr, /invalid username/);
    assert.deepEqual([failed.code, failed.stdout.startsWith("The chart is at")], [1, true]);
    await assertPublishes(settings, files);
    const first = await manifests();
    const list = JSON.parse(first[0] ?? "") as {
      manifests: { digest: string; platform: { os: string; architecture: string } }[];
    };
    assert.deepEqual(
      list.manifests.map(({ platform }) => `${platform.os}/${platform.architecture}`),
      ["linux/amd64", "linux/arm64"],
    );
    for (const { digest } of list.manifests) {
      const { config } = JSON.parse(await get(`quorate/manifests/${digest}`)) as {
        config: { digest: string };
      };
      assert.match(await get(`quorate/blobs/${config.digest}`), /"Healthcheck"/);
    }

    const helm = join(binaries, "helm");
    const access = [`--ca-file=${tls.certFile}`, `--username=${user}`, `--password=${password}`];
    const chart = [`oci://${settings.CHART_REGISTRY}/quorate`, `--version=${version}`];
    await run(helm, ["pull", ...chart, ...access, "--untar"], folder);
    const template = ["template", "shop", "./quorate", "--set=security.createSecrets=false"];
    const rendered = await run(helm, template, folder);
    const images = [...rendered.matchAll(/^ +image: (.+)/gm)].map(([, name = ""]) => name);
    assert.deepEqual(new Set(images.map((name): unknown => parse(name))), new Set([image]));

    // Helm records times in whole seconds.
    await delay(1_000);
    await assertPublishes(settings, files);
    assert.deepEqual(await manifests(), first);
  },
);

/**
 * Starts a registry that keeps Quorate's packages to itself, and reads all others from npm's usual
 * registry.
 */
async function startVerdaccio(url: string): Promise<ChildProgram> {
  const folder = scratchFolder();
  const install = ["install", "--prefix=.", "--prefer-offline", "--no-audit", "verdaccio@6.10.4"];
  await run("npm", install, folder);
  const usual = (await run("npm", ["config", "get", "registry"], folder)).trim();
  const configuration = {
    storage: "storage",
    max_body_size: "100mb",
    auth: { htpasswd: { file: "htpasswd" } },
    uplinks: { usual: { url: usual, timeout: "5m" } },
    packages: {
      "{quorate,quorate-client,@quorate/*}": { access: "$all", publish: "$authenticated" },
      "**": { access: "$all", proxy: "usual" },
    },
    log: { type: "stdout", level: "info" },
  };
  const file = join(folder, "config.yaml");
  writeFileSync(file, JSON.stringify(configuration));
  const NODE_EXTRA_CA_CERTS = process.env["npm_config_cafile"] ?? "";
  const program = new ChildProgram(
    join(folder, "node_modules/.bin/verdaccio"),
    [`--config=${file}`, `--listen=${url}`],
    { environment: { NODE_EXTRA_CA_CERTS }, timeoutMillis },
  );
  await program.output(/http address/);
  return program;
}

/** Starts a registry of images and charts that requires TLS and the password. */
async function startDockerRegistry(
  host: string,
  tls: ReturnType<typeof save>,
): Promise<ChildProgram> {
  const folder = scratchFolder();
  const file = join(folder, "config.yaml");
  const path = join(folder, "htpasswd");
  const configuration = {
    version: "0.1",
    storage: { filesystem: { rootdirectory: folder } },
    http: { addr: host, tls: { certificate: tls.certFile, key: tls.keyFile } },
    auth: { htpasswd: { realm: "test", path } },
  };
  writeFileSync(file, JSON.stringify(configuration));
  writeFileSync(path, `${user}:${hashSync(password, 4)}\n`);
  const program = new ChildProgram("docker-registry", ["serve", file], { timeoutMillis });
  await program.errorOutput(/listening on/);
  return program;
}

/**
 * Starts a Prometheus that has scraped itself as 20 pods, and whose only alert reads a sum over
 * them.
 */
async function startPrometheus(): Promise<Prometheus> {
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const file = join(scratchFolder(), "alerts.yaml");
  const rules = [{ alert: "Busy", expr: "sum(go_goroutines) > 1e6" }];
  writeFileSync(file, JSON.stringify({ groups: [{ name: "shop", rules }] }));
  const pods = Array.from({ length: 20 }, (_, pod) => ({
    targets: [address],
    labels: { pod: `shop-${pod}` },
  }));
  const job = { job_name: "shop", scrape_interval: "5s", static_configs: pods };
  const prometheus = await Prometheus.start(
    { rule_files: [file], scrape_configs: [job] },
    { address },
  );
  const deadline = Date.now() + timeoutMillis;
  while ((await prometheus.samples("go_goroutines")).size < pods.length) {
    assert.ok(Date.now() < deadline, "Prometheus has not scraped all pods");
    await delay(200);
  }
  return prometheus;
}
