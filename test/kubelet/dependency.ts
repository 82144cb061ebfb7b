/** A parent chart embeds ours with the manual's values. Its application is etcdctl, and its backups go to S3. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { TestContext } from "node:test";
import { parse } from "yaml";
import { chartDirectory, writeParentChart } from "../support/manifests.ts";
import { stepsOf } from "../support/steps.ts";
import { eventually, nodeAddress, run, start, toolsImage, write } from "./node.ts";
import { Operator } from "./operator.ts";

const operator = new Operator("helm", "parent", "shop-etcd");
const credentials = { accessKey: "shop", secretKey: "for-backups" };
const manual = readFileSync(join(chartDirectory, "../manual/kubernetes.md"), "utf8");

/** The manual's block of values that has this key. */
function valuesWith(key: string) {
  const blocks = manual.match(/(?<=^```yaml\n)[^`]+/gm) ?? [];
  const text = blocks.find((block) => block.includes(key)) ?? assert.fail(`no block has ${key}`);
  return parse(text.replace("REGISTRY/", "").replace("BUCKET", "backups"));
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
        RCLONE_S3_ACCESS_KEY_ID: credentials.accessKey,
        RCLONE_S3_SECRET_ACCESS_KEY: credentials.secretKey,
      },
    },
  ];
  const texts = objects.map((each) => JSON.stringify({ apiVersion: "v1", metadata, ...each }));
  const templates = dirname(write("shop/templates/shop.yaml", texts.join("\n---\n")));
  return writeParentChart(dirname(templates));
}

function startS3(): void {
  const identities = [{ name: "shop", credentials: [credentials], actions: ["Admin"] }];
  const config = write("s3/identities.json", { identities });
  const flags = { dir: dirname(config), ip: nodeAddress, s3: true, "s3.config": config };
  start("weed", { ...flags, "master.volumeSizeLimitMB": 16, "volume.max": 50 }, ["server"]);
}

export async function embed(t: TestContext): Promise<void> {
  const [step, chart] = [stepsOf(t), writeChart()];
  const helm = async (verb: string, values: object): Promise<void> => {
    const flags = ["-n", operator.namespace, "--create-namespace", "--values=-"];
    await run(["helm", verb, "shop", chart, ...flags], JSON.stringify(values));
    await operator.awaitPods("statefulsets,deployments");
  };
  const etcdctl = (line: string) => operator.kubectl(`exec shop -- etcdctl ${line}`);
  const read = () => eventually(60, "the key", () => etcdctl("get kept --print-value-only"));
  const rclone = `exec shop-etcd-0 -c backup -- rclone`;
  const copies = async () => (await operator.kubectl(`${rclone} lsf :s3:backups`)).split("\n");
  const { etcd } = valuesWith("clientAuth");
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
  await step("the doctor tells while backups do not reach S3", async () => {
    const { backupSidecar } = valuesWith("backupSidecar").member;
    // By default rclone retries for minutes.
    const env = ["RCLONE_RETRIES", "RCLONE_LOW_LEVEL_RETRIES"].map((name) => ({
      name,
      value: "1",
    }));
    etcd.member.backupSidecar = { ...backupSidecar, image: toolsImage, env };
    etcd.member.settings = { "backup-interval": "20s" };
    await helm("upgrade", { etcd });
    await eventually(90, "the finding", async () =>
      assert.match(await operator.doctor("--output=json"), /backup-command-failing/),
    );
    assert.match(await operator.kubectl("logs shop-etcd-2 -c member"), /connection refused/);
    startS3();
    await eventually(90, "a copy", async () => assert.ok((await copies()).length > 1));
    await operator.awaitHealth();
  });
  await step("a copy restores a new, empty installation", async () => {
    const [file] = await copies();
    await operator.kubectl(`delete namespace ${operator.namespace}`);
    await helm("install", { etcd });
    assert.equal(await read(), "");
    const kubectl = `kubectl -n ${operator.namespace}`;
    const upload = `${kubectl} exec -i ${operator.admin} -- sh -c 'cat >/tmp/backup.db'`;
    await run(["sh", "-c", `${kubectl} ${rclone} cat :s3:backups/${file} | ${upload}`]);
    await operator.quoratectl("recover --backup /tmp/backup.db --yes");
    assert.equal(await read(), "yes\n");
    await operator.awaitHealth();
  });
}
