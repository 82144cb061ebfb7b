/**
 * A parent chart embeds ours with the manual's values. Its application is etcdctl, and its backups
 * go to S3.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { TestContext } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { parse } from "yaml";
import { ChildProgram } from "../../support/child-program.ts";
import { chartDirectory, writeParentChart } from "../../support/manifests.ts";
import { stepsOf } from "../../support/steps.ts";
import { eventually, nodeAddress, run, start, toolsImage, write } from "./node.ts";
import { Operator } from "./operator.ts";

const operator = new Operator("helm", "parent", "shop-etcd");
const credentials = { accessKey: "shop", secretKey: "for-backups" };
const manual = readFileSync(join(chartDirectory, "../manual/kubernetes.md"), "utf8");

function filledIn(text: string): string {
  return text.replace("REGISTRY/", "").replace("BUCKET", "backups");
}

/** The manual's block of values that has this key. */
function valuesWith(key: string) {
  const blocks = manual.match(/(?<=^```yaml\n)[^`]+/gm) ?? [];
  const text = blocks.find((block) => block.includes(key)) ?? assert.fail(`no block has ${key}`);
  return parse(filledIn(text));
}

/** The application has the release's name, as in a chart from `helm create`. */
function writeChart(): string {
  const metadata = { name: "shop" };
  const env = Object.entries({
    ETCDCTL_ENDPOINTS: "http://shop-etcd:2379",
    ETCDCTL_USER: "root:{{ .Values.etcd.security.rootPassword }}",
  }).map(([name, value]) => ({ name, value }));
  const containers = [{ name: "shop", image: toolsImage, env }];
  const objects = [
    { kind: "Pod", spec: { containers, terminationGracePeriodSeconds: 1 } },
    { kind: "Service", spec: { ports: [{ port: 80 }] } },
    {
      kind: "Secret",
      metadata: { name: "s3" },
      stringData: {
        RCLONE_S3_PROVIDER: "SeaweedFS",
        RCLONE_S3_ENDPOINT: `http://${nodeAddress}:8333`,
        RCLONE_S3_REGION: "eu-west-1",
        RCLONE_S3_ACCESS_KEY_ID: credentials.accessKey,
        RCLONE_S3_SECRET_ACCESS_KEY: credentials.secretKey,
      },
    },
  ];
  const texts = objects.map((each) => JSON.stringify({ apiVersion: "v1", metadata, ...each }));
  const templates = dirname(write("shop/templates/shop.yaml", texts.join("\n---\n")));
  return writeParentChart(dirname(templates));
}

/** The shop's credentials are limited to its bucket. */
async function startS3(): Promise<void> {
  const actions = ["Read:backups", "Write:backups", "List:backups"];
  const identities = [
    { name: "shop", credentials: [credentials], actions },
    { name: "owner", credentials: [{ accessKey: "owner", secretKey: "all" }], actions: ["Admin"] },
  ];
  const config = write("s3/identities.json", { identities });
  const flags = { dir: dirname(config), ip: nodeAddress, s3: true, "s3.config": config };
  start("weed", { ...flags, "master.volumeSizeLimitMB": 16, "volume.max": 50 }, ["server"]);
  const owner = "--s3-provider=SeaweedFS --s3-access-key-id=owner --s3-secret-access-key=all";
  const mkdir = `rclone mkdir ${owner} --s3-endpoint=http://${nodeAddress}:8333 :s3:backups`;
  await eventually(90, "the bucket", () => run(mkdir.split(" ")));
}

/**
 * The parent as it was: with a real etcd that has the names and the data directory of Bitnami's
 * chart.
 */
function writeFormerChart(chart: string): string {
  const metadata = { name: "shop-etcd" };
  const labels = { "app.kubernetes.io/name": "etcd" };
  const urls = ["listen", "advertise"].map((flag) => `--${flag}-client-urls=http://0.0.0.0:2379`);
  const etcd = {
    name: "etcd",
    image: toolsImage,
    command: ["etcd", "--data-dir=/bitnami/etcd/data", ...urls],
    volumeMounts: [{ name: "data", mountPath: "/bitnami/etcd" }],
  };
  const securityContext = { runAsUser: 1001, fsGroup: 1001 };
  const claim = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "8Gi" } } };
  const set = {
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { securityContext, containers: [etcd] } },
    volumeClaimTemplates: [{ metadata: { name: "data" }, spec: claim }],
  };
  const service = { selector: labels, ports: [{ name: "client", port: 2379 }] };
  write("former/templates/set.yaml", {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata,
    spec: set,
  });
  write("former/templates/service.yaml", {
    apiVersion: "v1",
    kind: "Service",
    metadata,
    spec: service,
  });
  write("former/templates/shop.yaml", readFileSync(join(chart, "templates/shop.yaml"), "utf8"));
  return dirname(write("former/Chart.yaml", { apiVersion: "v2", name: "shop", version: "0.9.0" }));
}

export async function embed(t: TestContext): Promise<void> {
  const step = stepsOf(t);
  const chart = writeChart();
  const flags = ["-n", operator.namespace, "--create-namespace", "--values=-"];
  const submit = (verb: string, values: object, folder = chart) =>
    run(["helm", verb, "shop", folder, ...flags], JSON.stringify(values));
  const helm = async (verb: string, values: object): Promise<void> => {
    await submit(verb, values);
    await operator.awaitPods("statefulsets,deployments");
  };
  const etcdctl = (line: string) => operator.kubectl(`exec shop -- etcdctl ${line}`);
  const read = () => eventually(60, "the key", () => etcdctl("get kept --print-value-only"));
  const rclone = `exec shop-etcd-0 -c backup -- rclone`;
  const copies = async () => (await operator.kubectl(`${rclone} lsf :s3:backups`)).split("\n");
  /** @param source - The words with which kubectl prints the backup. */
  const restore = async (source: string): Promise<void> => {
    const kubectl = `kubectl -n ${operator.namespace}`;
    const upload = `${kubectl} exec -i ${operator.admin} -- sh -c 'cat >/tmp/backup.db'`;
    await run(["sh", "-c", `${kubectl} ${source} | ${upload}`]);
    await operator.quoratectl("recover --backup /tmp/backup.db --yes");
    assert.equal(await read(), "yes\n");
  };
  /** Runs the manual's job once. @param image - Replaces that of rclone, which no node has. */
  const startJob = async (name: string, image?: string): Promise<void> => {
    const job = parse(filledIn(readFileSync(join(chartDirectory, "../backup-job.yaml"), "utf8")));
    const [copy] = job.spec.jobTemplate.spec.template.spec.containers;
    copy.image = image ?? copy.image;
    const text = JSON.stringify(job).replaceAll('"quorate-', '"shop-etcd-');
    await operator.kubectl("apply --filename=-", text);
    await operator.kubectl(`create job ${name} --from=cronjob/shop-etcd-backup`);
  };
  const { etcd } = valuesWith("rootPassword");
  // All releases must fit on two cores.
  etcd.member = { resources: { requests: { cpu: "20m", memory: "64Mi" } } };

  await step("the application signs in, and nobody else is served", async () => {
    await helm("install", { etcd });
    await eventually(60, "a write", () => etcdctl("put kept yes"));
    const anonymous = "exec shop -- env -u ETCDCTL_USER etcdctl get kept";
    await assert.rejects(operator.kubectl(anonymous), /user name is empty/);
    await operator.awaitHealth();
  });
  await step("its keys survive a member that loses its volume", async () => {
    await operator.lose(["data"], [0]);
    await operator.awaitPods("statefulsets");
    await operator.awaitHealth();
    const member = "--endpoints=https://shop-etcd-0.shop-etcd-members.parent.svc:2379";
    const own = await operator.quoratectl(`${member} get kept --print-value-only --consistency=s`);
    assert.deepEqual([await read(), own], ["yes\n", "yes\n"]);
  });
  await step("clients with a password go on through a rolling restart", async () => {
    // Neither etcdctl's watch nor a caller of the JSON API signs in again.
    const words = ["-n", operator.namespace, ..."exec shop -- etcdctl watch seen".split(" ")];
    await using watch = new ChildProgram("kubectl", words, { timeoutMillis: 300_000 });
    const see = (value: string) =>
      eventually(30, `the watch to show ${value}`, async () => {
        await etcdctl(`put seen ${value}`);
        assert.ok(watch.stdout.includes(value), watch.stderr);
      });
    await see("before");
    const { clusterIP } = JSON.parse(await operator.kubectl("get service shop-etcd -o=json")).spec;
    const call = (path: string, body: object, authorization = "") =>
      fetch(`http://${clusterIP}:2379/v3/${path}`, {
        method: "POST",
        headers: { authorization, connection: "close" },
        body: JSON.stringify(body),
        signal: AbortSignal.timeout(5_000),
      });
    const user = { name: "root", password: etcd.security.rootPassword };
    const { token } = (await (await call("auth/authenticate", user)).json()) as { token: string };
    await operator.kubectl("rollout restart statefulset/shop-etcd");
    let isRestarted = false;
    const restart = operator.awaitPods("statefulsets").finally(() => (isRestarted = true));
    const statuses: number[] = [];
    for (; !isRestarted; await pause(200)) {
      const response = await call("kv/range", { key: btoa("kept") }, token).catch(() => undefined);
      statuses.push(response?.status ?? 0);
    }
    await restart;
    assert.ok(!statuses.includes(401), statuses.join());
    assert.equal(statuses.at(-1), 200);
    await see("after");
  });
  await step("the manual's job cannot pull its image, and takes no member out", async () => {
    await startJob("unpulled");
    await eventually(90, "the failure", async () =>
      assert.match(await operator.kubectl("get pods"), /unpulled.* (ErrImage|ImagePull)/),
    );
    const ready = "--selector=kubernetes.io/service-name=shop-etcd -o=jsonpath={..ready}";
    assert.equal(await operator.kubectl(`get endpointslices ${ready}`), "true true true");
    await operator.kubectl("delete job unpulled");
  });
  await step("a sidecar without its secret takes no member out of service", async () => {
    const { backupSidecar } = valuesWith("backupSidecar").member;
    const [{ secretRef }] = backupSidecar.envFrom;
    const envFrom = [{ secretRef: { ...secretRef, name: "missing" } }];
    etcd.member.backupSidecar = { ...backupSidecar, image: toolsImage, envFrom };
    etcd.member.settings = { "backup-interval": "20s" };
    await helm("upgrade", { etcd });
    await eventually(90, "the reason", async () =>
      assert.match(await operator.kubectl("logs shop-etcd-2 -c member"), /not in the secret s3/),
    );
    assert.equal(await read(), "yes\n");
  });
  await step("the doctor tells while backups do not reach S3", async () => {
    const { backupSidecar } = valuesWith("backupSidecar").member;
    // By default rclone retries for minutes.
    const env = ["RCLONE_RETRIES", "RCLONE_LOW_LEVEL_RETRIES"].map((name) => ({
      name,
      value: "1",
    }));
    etcd.member.backupSidecar = { ...backupSidecar, image: toolsImage, env };
    await helm("upgrade", { etcd });
    await eventually(90, "the finding", async () =>
      assert.match(await operator.doctor("--output=json"), /backup-command-failing/),
    );
    assert.match(await operator.kubectl("logs shop-etcd-2 -c member"), /connection refused/);
    await startS3();
    await eventually(90, "a copy", async () => assert.ok((await copies()).length > 1));
    await operator.awaitHealth();
  });
  await step("the copies of the sidecar and the job restore a new installation", async () => {
    const timeOf = (name: string) => name.slice("shop-etcd-0".length);
    const [newest] = (await copies()).toSorted((a, b) => timeOf(b).localeCompare(timeOf(a)));
    await startJob("first", toolsImage);
    await operator.kubectl("wait --for=condition=complete job/first --timeout=90s");
    const ofJob = (await copies()).find((name) => /^\d{8}T\d{6}Z\.db$/.test(name));
    for (const file of [newest, ofJob]) {
      await operator.kubectl(`delete namespace ${operator.namespace}`);
      await helm("install", { etcd });
      assert.equal(await read(), "");
      await restore(`${rclone} cat :s3:backups/${file}`);
      await operator.awaitHealth();
    }
  });
  await step("it replaces a running etcd by the manual, with its keys and password", async () => {
    await operator.kubectl(`delete namespace ${operator.namespace}`);
    etcd.member.replicas = 1;
    await submit("install", { etcd }, writeFormerChart(chart));
    await eventually(90, "a write", () => etcdctl("put kept yes"));
    await etcdctl(`user add root:${etcd.security.rootPassword}`);
    await etcdctl("auth enable");
    await assert.rejects(submit("upgrade", { etcd }), /first save a snapshot/);
    await etcdctl("snapshot save /tmp/backup.db");
    await operator.kubectl("delete statefulset shop-etcd --cascade=foreground");
    await submit("upgrade", { etcd });
    await eventually(90, "the member to wait", async () =>
      assert.match(await operator.doctor(), /recover --backup/),
    );
    await restore("exec shop -- cat /tmp/backup.db");
    await operator.awaitPods("statefulsets");
  });
}
