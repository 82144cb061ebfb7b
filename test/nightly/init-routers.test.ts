/** The Prometheus of `quoratectl init` writes to two routers that have no load balancer. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type RequestListener, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { uncompressSync } from "snappy";
import { parse } from "yaml";
import { Hosts, waitMillis } from "../interop/documents/hosts.ts";
import { until } from "../support/deadline.ts";
import { Prometheus } from "../support/prometheus.ts";
import { decodeSamples, type Sample } from "../support/traffic/write-request.ts";

const list = `hosts:
  one: { roles: [member, aggregator] }
  r1: { roles: [router] }
  r2: { roles: [router] }`;

async function serve(listener: RequestListener): Promise<Server> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  await once(server, "listening");
  return server;
}

function addressOf(server: Server): string {
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("each sample counts once, also while the first router is down, and after it", async () => {
  const received: Sample[] = [];
  await using receiver = await serve(async (request, response) => {
    const body = await buffer(request).catch(() => Buffer.of());
    if (body.length > 0) received.push(...decodeSamples(uncompressSync(body) as Buffer));
    response.writeHead(request.method === "POST" ? 204 : 404).end();
  });
  await using target = await serve((_request, response) => {
    response.writeHead(200, { "content-type": "text/plain" });
    response.end('connections_open{pod="a"} 3\nconnections_open{pod="b"} 4\npassed 1\n');
  });
  await using hosts = new Hosts();
  const succeed = async (script: string): Promise<void> => {
    const { code, stderr } = await hosts.shell(script);
    assert.equal(code, 0, stderr);
  };
  await hosts.saveList(list, {
    receiver: `http://${addressOf(receiver)}/api/v1/write`,
    settings: { aggregator: { lateness: "3s" } },
  });
  await succeed(`quoratectl init cluster.yaml
    for host in one r1 r2; do scp -r cluster/hosts/$host $host: && ssh $host $host/install; done`);
  await hosts.startUnits();
  await succeed(`quoratectl init cluster.yaml --users
    echo 'rules: [{ match: connections_open, without: [pod], interval: 2s, type: gauge }]' |
      quoratectl --profile cluster/admin/profile.yaml rules apply -f - --propagation-delay 1s`);

  const folder = join(hosts.directory, "cluster/prometheus");
  const written = readFileSync(join(folder, "prometheus.yaml"), "utf8");
  const writes: object[] = parse(written.replaceAll("_file: ", `_file: ${folder}/`)).remote_write;
  await using _prometheus = await Prometheus.start({
    global: { scrape_interval: "1s" },
    scrape_configs: [{ job_name: "shop", static_configs: [{ targets: [addressOf(target)] }] }],
    remote_write: writes.map((each) => ({ ...each, queue_config: { batch_send_deadline: "1s" } })),
  });
  const sums = () =>
    received.filter(({ labels }) => labels["__name__"] === "connections_open" && !labels["pod"]);
  const passed = () => received.filter(({ labels }) => labels["__name__"] === "passed");
  const untilMore = (when: string) => {
    const fromMillis = Date.now() + 4_000;
    const isLater = ({ atMillis }: Sample): boolean => atMillis > fromMillis;
    return until(waitMillis, `results and other samples ${when}`, async () => {
      return (sums().some(isLater) && passed().some(isLater)) || undefined;
    });
  };
  await untilMore("through both routers");
  await hosts.restart("r1 quorate-router", () => untilMore("without the first router"));
  const ready = `https://127.0.0.1:${hosts.portsOf("r1").router}/readyz`;
  await succeed(
    `curl -fs --retry 60 --retry-delay 1 --retry-all-errors --cacert ${folder}/ca.crt ${ready}`,
  );
  await untilMore("after its return");

  assert.deepEqual(new Set(sums().map(({ value }) => value)), new Set([7]));
  const timesOf = (samples: readonly Sample[]) => samples.map(({ atMillis }) => atMillis);
  const distinct = (samples: readonly Sample[]) => [...new Set(timesOf(samples))];
  assert.deepEqual(
    timesOf(sums()),
    distinct(sums()).toSorted((one, other) => one - other),
  );
  // After uneven scrapes, an aggregator cannot tell a late copy from a late sample, and passes it
  // on. A receiver stores it once, and loses nothing if the first arrivals are in order.
  assert.deepEqual(
    distinct(passed()),
    distinct(passed()).toSorted((one, other) => one - other),
  );
});
