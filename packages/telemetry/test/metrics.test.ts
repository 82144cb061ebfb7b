import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { createServer, request as httpRequest } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import { text as readText } from "node:stream/consumers";
import { describe, it } from "node:test";
import { gunzipSync } from "node:zlib";
import {
  type Catalogue,
  createMemberMetrics,
  createMetricsHandler,
  memberCatalogue,
  type MemberMetrics,
  type MetricDefinition,
  MetricRegistry,
  negotiateFormat,
  renderMetrics,
} from "@quorate/telemetry";
import { goNumber } from "../src/number-text.ts";
import { until } from "../../../test/support/deadline.ts";

function sampleRegistry(): MetricRegistry {
  const registry = new MetricRegistry();
  const metrics = registry.add({
    jobs_total: { type: "counter", help: 'Jobs "done".' },
    promote_successes: { type: "counter", help: "No suffix\\here." },
    peers: { type: "gauge", help: "Peers.", labels: { To: "text", state: ["up", "down"] } },
    wait_seconds: {
      type: "histogram",
      help: "Waits.",
      buckets: { start: 0.5, factor: 2, count: 3 },
    },
    never_used: { type: "counter", help: "Has labels.", labels: { code: ["1", "2"] } },
  });
  metrics.jobs_total.add(3);
  metrics.peers.with({ To: 'a"b\\c\nd', state: "up" }).set(1.5);
  for (const value of [0.5, 0.6, 100]) metrics.wait_seconds.observe(value);
  return registry;
}

describe("renderMetrics", () => {
  it("writes the 0.0.4 text form", async () => {
    assert.equal(
      await renderMetrics(sampleRegistry(), "text-0.0.4"),
      `# HELP jobs_total Jobs "done".
# TYPE jobs_total counter
jobs_total 3
# HELP peers Peers.
# TYPE peers gauge
peers{To="a\\"b\\\\c\\nd",state="up"} 1.5
# HELP promote_successes No suffix\\\\here.
# TYPE promote_successes counter
promote_successes 0
# HELP wait_seconds Waits.
# TYPE wait_seconds histogram
wait_seconds_bucket{le="0.5"} 1
wait_seconds_bucket{le="1"} 2
wait_seconds_bucket{le="2"} 2
wait_seconds_bucket{le="+Inf"} 3
wait_seconds_sum 101.1
wait_seconds_count 3
`,
    );
  });

  it("writes OpenMetrics with the same series names", async () => {
    const text = await renderMetrics(sampleRegistry(), "openmetrics-1.0");
    assert.deepEqual(text.split("\n").slice(0, 3), [
      '# HELP jobs Jobs \\"done\\".',
      "# TYPE jobs counter",
      "jobs_total 3",
    ]);
    assert.match(text, /\n# TYPE promote_successes unknown\npromote_successes 0\n/);
    assert.ok(text.endsWith("wait_seconds_count 3\n# EOF\n"));
    const seriesOf = (all: string): string[] =>
      all.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
    assert.deepEqual(seriesOf(text), seriesOf(await renderMetrics(sampleRegistry(), "text-0.0.4")));
  });

  it("takes numbers that are asked for at the scrape", async () => {
    const registry = new MetricRegistry();
    const metrics = registry.add({ size_bytes: { type: "gauge", help: "Size." } });
    let size = 1;
    registry.onCollect(() => metrics.size_bytes.set(size));
    assert.match(await renderMetrics(registry, "text-0.0.4"), /\nsize_bytes 1\n/);
    size = 2;
    assert.match(await renderMetrics(registry, "text-0.0.4"), /\nsize_bytes 2\n/);
  });
});

describe("MetricRegistry", () => {
  it("refuses new label combinations beyond the bound and counts them", async () => {
    const registry = new MetricRegistry();
    const metrics = registry.add({
      refused_total: { type: "counter", help: "Refused." },
      clients_total: { type: "counter", help: "C.", labels: { version: "text" }, maxSeries: 2 },
    });
    registry.countRefusedSeries(metrics.refused_total);
    for (const version of ["1", "2", "3", "4", "1"]) metrics.clients_total.with({ version }).add();
    const text = await renderMetrics(registry, "text-0.0.4");
    assert.deepEqual(text.match(/^clients_total.*$/gm), [
      'clients_total{version="1"} 2',
      'clients_total{version="2"} 1',
    ]);
    assert.match(text, /^refused_total 2$/m);
  });

  it("gives the same instrument for the same labels and forgets removed ones", async () => {
    const registry = new MetricRegistry();
    const { peer_up } = registry.add({
      peer_up: { type: "gauge", help: "Up.", labels: { To: "text" } },
    });
    assert.equal(peer_up.with({ To: "a" }), peer_up.with({ To: "a" }));
    peer_up.with({ To: "b" }).set(1);
    peer_up.remove({ To: "a" });
    const text = await renderMetrics(registry, "text-0.0.4");
    assert.deepEqual(text.match(/^peer_up.*$/gm), ['peer_up{To="b"} 1']);
  });

  it("never lets a counter go back or a histogram become NaN", async () => {
    const registry = new MetricRegistry();
    const metrics = registry.add({
      a_total: { type: "counter", help: "A." },
      b_seconds: { type: "histogram", help: "B.", buckets: [1] },
    });
    metrics.a_total.add(2);
    metrics.a_total.add(-1);
    metrics.a_total.add(Number.NaN);
    metrics.b_seconds.observe(Number.NaN);
    const text = await renderMetrics(registry, "text-0.0.4");
    assert.match(text, /^a_total 2$/m);
    assert.match(text, /^b_seconds_sum 0$/m);
  });
});

describe("negotiateFormat", () => {
  const cases: readonly (readonly [string | undefined, string])[] = [
    [undefined, "text-0.0.4"],
    ["*/*", "text-0.0.4"],
    ["text/html", "text-0.0.4"],
    ["text/plain; version=0.0.4", "text-0.0.4"],
    ["application/openmetrics-text", "openmetrics-1.0"],
    ["application/openmetrics-text; version=1.0.0; charset=utf-8", "openmetrics-1.0"],
    [
      "application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5,*/*;q=0.1",
      "openmetrics-1.0",
    ],
    [
      "application/openmetrics-text;version=1.0.0;q=0.2,text/plain;version=0.0.4;q=0.5",
      "text-0.0.4",
    ],
    ["application/openmetrics-text;q=0", "text-0.0.4"],
    ["application/openmetrics-text;version=2.0.0", "text-0.0.4"],
  ];
  for (const [accept, expected] of cases) {
    it(`answers ${expected} to ${String(accept)}`, () => {
      assert.equal(negotiateFormat(accept), expected);
    });
  }
});

describe("goNumber", () => {
  it("writes bounds as etcd's own exposition does", () => {
    const bounds: readonly (readonly [number, string])[] = [
      [0.0001, "0.0001"],
      [0.00001, "1e-05"],
      [0.001, "0.001"],
      [8.192, "8.192"],
      [52.4288, "52.4288"],
      [819200, "819200"],
      [1048576, "1.048576e+06"],
      [Infinity, "+Inf"],
    ];
    for (const [bound, text] of bounds) assert.equal(goNumber(bound), text);
  });
});

const rows: readonly (readonly [string, MetricDefinition])[] = Object.entries(
  memberCatalogue satisfies Catalogue,
);

describe("memberCatalogue", () => {
  it("has names that Prometheus takes, each once", () => {
    const families = rows.map(([name, { type }]) =>
      type === "counter" ? name.replace(/_total$/, "") : name,
    );
    for (const family of families) assert.match(family, /^[a-z][a-z0-9_]*$/);
    assert.equal(new Set(families).size, families.length);
  });

  it("has no metric that nobody writes, but those that say so", () => {
    const packages = join(import.meta.dirname, "../..");
    const sources = readdirSync(packages).flatMap((name) => {
      const directory = join(packages, name, "src");
      if (!existsSync(directory)) return [];
      return readdirSync(directory, { recursive: true, encoding: "utf8" })
        .filter((path) => path.endsWith(".ts") && !path.startsWith("catalogue"))
        .map((path) => readFileSync(join(directory, path), "utf8"));
    });
    const words = new Set(sources.join("\n").match(/\b[a-z]+_\w+/g));
    const unwritten = rows.filter(([name]) => !words.has(name)).map(([name]) => name);
    const alwaysZero = rows.filter(([, { isAlwaysZero }]) => isAlwaysZero === true);
    assert.deepEqual(
      unwritten,
      alwaysZero.map(([name]) => name),
    );
  });
});

describe("createMemberMetrics", () => {
  const rpcMethods = [
    { path: "/etcdserverpb.KV/Range", kind: "unary" },
    { path: "/etcdserverpb.Watch/Watch", kind: "bidi-stream" },
  ] as const;

  it("exposes every metric without labels from the start, at 0", async () => {
    const { registry, close } = createMemberMetrics({ rpcMethods: [], hasProcessMetrics: false });
    const text = await renderMetrics(registry, "text-0.0.4");
    for (const [name, { type, labels }] of rows) {
      if (labels !== undefined) continue;
      const series = type === "histogram" ? `${name}_count` : name;
      const start = name === "etcd_debugging_mvcc_compact_revision" ? "-1" : "0";
      assert.ok(text.includes(`\n${series} ${start}\n`), name);
    }
    close();
  });

  it("exposes each RPC method from the start, with every code", async () => {
    const { registry, rpcObserver } = createMemberMetrics({ rpcMethods, hasProcessMetrics: false });
    const [range] = rpcMethods;
    rpcObserver.callStarted(range, { header: () => "3.7" });
    rpcObserver.messageReceived(range, 10);
    rpcObserver.messageSent(range, 20);
    rpcObserver.callEnded(range, 5, 1);
    rpcObserver.callEnded(range, 99, 1);
    const text = await renderMetrics(registry, "text-0.0.4");
    const labels = 'grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary"';
    const type = 'success="false",type="Range"';
    for (const line of [
      `grpc_server_started_total{${labels}} 1`,
      `grpc_server_msg_received_total{${labels}} 1`,
      `grpc_server_msg_sent_total{${labels}} 1`,
      `grpc_server_handled_total{grpc_code="OK",${labels}} 0`,
      `grpc_server_handled_total{grpc_code="NotFound",${labels}} 1`,
      `grpc_server_handled_total{grpc_code="Unknown",${labels}} 1`,
      'etcd_server_client_requests_total{client_api_version="3.7",type="unary"} 1',
      `etcd_server_request_duration_seconds_count{${type}} 2`,
      "etcd_network_client_grpc_received_bytes_total 10",
      "etcd_network_client_grpc_sent_bytes_total 20",
    ]) {
      assert.ok(text.includes(`\n${line}\n`), line);
    }
    assert.equal(text.match(/^grpc_server_handled_total.*grpc_method="Watch"/gm)?.length, 17);
    assert.ok(!text.includes("grpc_server_handling_seconds"));
  });

  it("exposes call latency only when asked to", async () => {
    const { registry, rpcObserver } = createMemberMetrics({
      rpcMethods,
      isExtensive: true,
      hasProcessMetrics: false,
    });
    rpcObserver.callEnded(rpcMethods[0], 0, 30);
    const text = await renderMetrics(registry, "text-0.0.4");
    assert.match(text, /grpc_server_handling_seconds_bucket\{.*"Range".*,le="0.025"\} 0\n/);
    assert.match(text, /grpc_server_handling_seconds_bucket\{.*"Range".*,le="0.05"\} 1\n/);
  });

  it("adds the process's own metrics", async () => {
    const { registry, close } = createMemberMetrics({ rpcMethods: [] });
    for (const name of [
      "process_resident_memory_bytes",
      "process_cpu_seconds_total",
      "process_open_fds",
      "process_max_fds",
      "process_start_time_seconds",
      "process_virtual_memory_bytes",
      "os_fd_used",
      "os_fd_limit",
      "quorate_event_loop_delay_seconds_count",
    ]) {
      // Some are read from the system after they were asked for.
      await until(60_000, name, async () => {
        const text = await renderMetrics(registry, "text-0.0.4");
        return Number(new RegExp(`^${name} (\\S+)$`, "m").exec(text)?.[1]) > 0 || undefined;
      });
    }
    close();
  });

  it("reports the processor time up to the scrape", async () => {
    const { registry, close } = createMemberMetrics({ rpcMethods: [] });
    const scrape = async (): Promise<number> => {
      const text = await renderMetrics(registry, "text-0.0.4");
      return Number(/^process_cpu_seconds_total (\S+)$/m.exec(text)?.[1]);
    };
    const before = await scrape();
    const begin = process.cpuUsage();
    for (let used = { user: 0, system: 0 }; used.user + used.system < 200_000;) {
      used = process.cpuUsage(begin);
    }
    const seconds = (await scrape()) - before;
    close();
    assert.ok(seconds >= 0.2, `${seconds} s`);
  });

  it("says why the event loop stood still", async ({ mock }) => {
    const time = { millis: 0, user: 0, system: 0 };
    mock.timers.enable({ apis: ["setInterval"] });
    mock.method(performance, "now", () => time.millis);
    mock.method(process, "cpuUsage", () => ({ ...time }));
    const { registry, close } = createMemberMetrics({ rpcMethods: [] });
    // The timer is due every 20 ms. A stall is explained at the tick that follows it.
    for (const [millis, cpuMillis] of [
      [520, 500],
      [20, 0],
      [270, 10],
      [20, 0],
    ] as const) {
      time.millis += millis;
      time.user += cpuMillis * 1_000;
      mock.timers.tick(20);
    }
    close();
    const text = await renderMetrics(registry, "text-0.0.4");
    assert.match(text, /^quorate_event_loop_stall_seconds_sum\{cause="work"\} 0.5$/m);
    assert.match(text, /^quorate_event_loop_stall_seconds_sum\{cause="waiting"\} 0.25$/m);
  });
});

interface Answer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly body: Buffer;
}

async function withHandler(
  metrics: MemberMetrics,
  body: (
    get: (headers?: Record<string, string>, method?: string) => Promise<Answer>,
    port: number,
  ) => Promise<void>,
): Promise<void> {
  const { instruments } = metrics;
  const handler = createMetricsHandler(metrics.registry, {
    scrapes: instruments.promhttp_metric_handler_requests_total,
    inFlight: instruments.promhttp_metric_handler_requests_in_flight,
    sliceSeconds: instruments.quorate_scrape_duration_seconds,
  });
  const server = createServer(handler).listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = server.address();
  assert.ok(typeof address === "object" && address !== null);
  const { port } = address;
  try {
    await body(async (headers = {}, method = "GET") => {
      const request = httpRequest({ host: "127.0.0.1", port, method, headers });
      request.end();
      const [response] = await once(request, "response");
      const chunks: Buffer[] = [];
      for await (const chunk of response) chunks.push(Buffer.from(chunk));
      return {
        status: response.statusCode,
        headers: response.headers,
        body: Buffer.concat(chunks),
      };
    }, port);
  } finally {
    server.close();
    server.closeAllConnections();
    metrics.close();
  }
}

describe("createMetricsHandler", () => {
  it("answers the form that is asked for", async () => {
    await withHandler(createMemberMetrics({ rpcMethods: [] }), async (get) => {
      const text = await get();
      assert.equal(text.status, 200);
      assert.equal(text.headers["content-type"], "text/plain; version=0.0.4; charset=utf-8");
      assert.ok(text.body.includes("\netcd_server_has_leader 0\n"));
      const open = await get({ Accept: "application/openmetrics-text; version=1.0.0" });
      assert.equal(
        open.headers["content-type"],
        "application/openmetrics-text; version=1.0.0; charset=utf-8",
      );
      assert.ok(open.body.toString().endsWith("\n# EOF\n"));
    });
  });

  it("compresses where it is accepted", async () => {
    await withHandler(createMemberMetrics({ rpcMethods: [] }), async (get) => {
      const zipped = await get({ "Accept-Encoding": "gzip" });
      assert.equal(zipped.headers["content-encoding"], "gzip");
      assert.ok(gunzipSync(zipped.body).includes("\netcd_server_has_leader 0\n"));
      for (const encoding of ["identity", "gzip;q=0", "br"]) {
        const plain = await get({ "Accept-Encoding": encoding });
        assert.equal(plain.headers["content-encoding"], undefined, encoding);
      }
    });
  });

  it("answers HEAD without a body and refuses other methods", async () => {
    await withHandler(createMemberMetrics({ rpcMethods: [] }), async (get) => {
      const head = await get({}, "HEAD");
      assert.equal(head.status, 200);
      assert.equal(head.body.length, 0);
      const post = await get({}, "POST");
      assert.equal(post.status, 405);
      assert.equal(post.headers["allow"], "GET, HEAD");
    });
  });

  it("counts scrapes and shares one text between those that come together", async () => {
    const metrics = createMemberMetrics({ rpcMethods: [] });
    let collected = 0;
    metrics.registry.onCollect(() => (collected += 1));
    await withHandler(metrics, async (get, port) => {
      // Pipelined in one write, so that the server sees all of them in one turn.
      const socket = connect(port, "127.0.0.1");
      const request = "GET /metrics HTTP/1.1\r\nHost: member\r\n";
      // Without an end of its own: a server may give up on who has nothing more to say.
      socket.write(`${`${request}\r\n`.repeat(19)}${request}Connection: close\r\n\r\n`);
      const answers = (await readText(socket)).match(/^HTTP\/1\.1 200 OK$/gm);
      assert.equal(answers?.length, 20);
      assert.equal(collected, 1, "one rendering for 20 scrapes");
      const { body } = await get();
      assert.match(body.toString(), /^promhttp_metric_handler_requests_total\{code="200"\} 20$/m);
      assert.match(body.toString(), /^promhttp_metric_handler_requests_in_flight 1$/m);
    });
  });
});
