import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, request as httpRequest } from "node:http";
import { describe, it } from "node:test";
import { createMemberMetrics, createMetricsHandler } from "@quorate/telemetry";
import {
  type AlarmName,
  createGateway,
  type GatewayDependencies,
  type GatewayOptions,
  type MemberHealth,
  type MemberVersions,
} from "@quorate/gateway";

interface Answer {
  readonly status: number | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

type Fetch = (
  path: string,
  options?: { readonly method?: string; readonly headers?: Record<string, string> },
) => Promise<Answer>;

interface Member {
  alarms: AlarmName[];
  hasLeader: boolean;
  isLearner: boolean;
  hasJoined: boolean;
  serializableRead: () => Promise<void>;
  linearizableRead: () => Promise<void>;
  versions: MemberVersions;
}

function healthyMember(): Member {
  return {
    alarms: [],
    hasLeader: true,
    isLearner: false,
    hasJoined: true,
    serializableRead: () => Promise.resolve(),
    linearizableRead: () => Promise.resolve(),
    versions: { server: "3.7.1", cluster: "3.7.0", storage: "3.7.0" },
  };
}

/** Runs a gateway for the member over real HTTP. */
async function withGateway(
  member: Member,
  body: (fetch: Fetch, metrics: () => Promise<string>) => Promise<void>,
  options: Partial<GatewayOptions> = {},
  more: Partial<GatewayDependencies> = {},
): Promise<void> {
  const health: MemberHealth = {
    alarms: () => member.alarms,
    hasLeader: () => member.hasLeader,
    isLearner: () => member.isLearner,
    hasJoined: () => member.hasJoined,
    serializableRead: () => member.serializableRead(),
    linearizableRead: () => member.linearizableRead(),
  };
  const { registry, instruments } = createMemberMetrics({
    rpcMethods: [],
    hasProcessMetrics: false,
  });
  const listener = createGateway(options, {
    health,
    versions: () => member.versions,
    metrics: createMetricsHandler(registry),
    instruments,
    ...more,
  });
  const server = createServer(listener).listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = server.address();
  const port = typeof address === "object" ? address?.port : undefined;
  const fetch: Fetch = async (path, { method = "GET", headers = {} } = {}) => {
    const request = httpRequest({ host: "127.0.0.1", port, path, method, headers });
    request.end();
    const [response] = await once(request, "response");
    let text = "";
    for await (const chunk of response) text += String(chunk);
    return { status: response.statusCode, headers: response.headers, body: text };
  };
  try {
    await body(fetch, async () => (await fetch("/metrics")).body);
  } finally {
    server.close();
    server.closeAllConnections();
  }
}

const rangeError = new Error("etcdserver: request timed out");

describe("/health", () => {
  const cases: readonly {
    readonly name: string;
    readonly change: Partial<Member>;
    readonly query?: string;
    readonly expected: readonly [number, string];
  }[] = [
    { name: "is true", change: {}, expected: [200, '{"health":"true","reason":""}'] },
    {
      name: "reports an alarm",
      change: { alarms: ["NOSPACE"] },
      expected: [503, '{"health":"false","reason":"ALARM NOSPACE"}\n'],
    },
    {
      name: "ignores only excluded alarms",
      change: { alarms: ["NOSPACE", "CORRUPT"] },
      query: "?exclude=NOSPACE&exclude=OTHER",
      expected: [503, '{"health":"false","reason":"ALARM CORRUPT"}\n'],
    },
    {
      name: "reports that there is no leader",
      change: { hasLeader: false },
      expected: [503, '{"health":"false","reason":"RAFT NO LEADER"}\n'],
    },
    {
      name: "needs no leader to check only this member",
      change: { hasLeader: false, linearizableRead: () => Promise.reject(rangeError) },
      query: "?serializable=true",
      expected: [200, '{"health":"true","reason":""}'],
    },
    {
      name: "reports that a joining member has not caught up, even if only this member is checked",
      change: { hasJoined: false },
      query: "?serializable=true",
      expected: [503, '{"health":"false","reason":"NOT CAUGHT UP"}\n'],
    },
    {
      name: "accepts only the value true for that",
      change: { hasLeader: false },
      query: "?serializable=1",
      expected: [503, '{"health":"false","reason":"RAFT NO LEADER"}\n'],
    },
    {
      name: "reports that reads fail",
      change: { linearizableRead: () => Promise.reject(rangeError) },
      expected: [503, '{"health":"false","reason":"RANGE ERROR:etcdserver: request timed out"}\n'],
    },
  ];
  for (const { name, change, query = "", expected } of cases) {
    it(name, async () => {
      await withGateway({ ...healthyMember(), ...change }, async (fetch) => {
        const { status, body, headers } = await fetch(`/health${query}`);
        assert.deepEqual([status, body], expected);
        assert.equal(headers["content-type"], "text/plain; charset=utf-8");
        assert.equal(headers["content-length"], String(Buffer.byteLength(body)));
      });
    });
  }

  it("does not wait longer than its timeout for a read that hangs", async () => {
    const member = {
      ...healthyMember(),
      linearizableRead: () => new Promise<void>(() => undefined),
    };
    await withGateway(
      member,
      async (fetch) => {
        const { status, body } = await fetch("/health");
        assert.equal(status, 503);
        assert.match(body, /RANGE ERROR:etcdserver: request timed out/);
      },
      { healthTimeoutMillis: 20 },
    );
  });
});

describe("/livez and /readyz", () => {
  it("return ok unless there is a CORRUPT alarm, and list the checks with ?verbose", async () => {
    await withGateway({ ...healthyMember(), alarms: ["NOSPACE"] }, async (fetch) => {
      for (const path of ["/livez", "/readyz", "/livez/serializable_read", "/readyz/non_learner"]) {
        const { status, body, headers } = await fetch(path);
        assert.deepEqual([status, body], [200, "ok\n"], path);
        assert.equal(headers["content-type"], "text/plain; charset=utf-8");
        assert.equal(headers["x-content-type-options"], "nosniff");
      }
      assert.equal((await fetch("/livez?verbose")).body, "[+]serializable_read ok\nok\n");
      assert.equal(
        (await fetch("/readyz?verbose")).body,
        "[+]data_corruption ok\n[+]serializable_read ok\n" +
          "[+]linearizable_read ok\n[+]non_learner ok\nok\n",
      );
      assert.equal(
        (await fetch("/readyz/linearizable_read?verbose=1")).body,
        "[+]linearizable_read ok\nok\n",
      );
    });
  });

  it("list all checks if one fails", async () => {
    const member = { ...healthyMember(), linearizableRead: () => Promise.reject(rangeError) };
    await withGateway(member, async (fetch) => {
      const { status, body } = await fetch("/readyz");
      assert.equal(status, 503);
      assert.deepEqual(body.trimEnd().split("\n"), [
        "[+]data_corruption ok",
        "[+]serializable_read ok",
        "[-]linearizable_read failed: range error: etcdserver: request timed out",
        "[+]non_learner ok",
      ]);
      assert.equal((await fetch("/livez")).status, 200, "liveness needs no quorum");
      assert.equal((await fetch("/readyz/data_corruption")).status, 200);
      assert.equal((await fetch("/readyz/linearizable_read")).status, 503);
    });
  });

  it("skip excluded checks and ignore unknown names", async () => {
    const member: Member = { ...healthyMember(), alarms: ["CORRUPT"], isLearner: true };
    await withGateway(member, async (fetch) => {
      const one = await fetch("/readyz?exclude=data_corruption");
      assert.match(one.body, /^\[-\]non_learner failed: not supported for learner$/m);
      assert.ok(!one.body.includes("data_corruption"));
      const both = await fetch(
        "/readyz?exclude=data_corruption&exclude=non_learner&exclude=nothing",
      );
      assert.equal(both.status, 200);
      const none = await fetch("/readyz?exclude=nothing");
      assert.match(none.body, /^\[-\]data_corruption failed: alarm activated: CORRUPT$/m);
    });
  });

  it("return 404 for other checks", async () => {
    await withGateway(healthyMember(), async (fetch) => {
      for (const path of ["/livez/linearizable_read", "/readyz/nothing", "/livez//", "/LIVEZ"]) {
        assert.equal((await fetch(path)).status, 404, path);
      }
    });
  });

  it("that need no read are in the metrics without a probe, and are not counted", async () => {
    const member = healthyMember();
    await withGateway(member, async (_fetch, metrics) => {
      const results = async () => (await metrics()).match(/^etcd_server_healthcheck.*/gm);
      assert.deepEqual(await results(), [
        'etcd_server_healthcheck{name="data_corruption",type="readyz"} 1',
        'etcd_server_healthcheck{name="non_learner",type="readyz"} 1',
      ]);
      member.alarms = ["CORRUPT"];
      assert.match((await results())?.[0] ?? "", / 0$/);
    });
  });

  it("and /health are counted, with the last result of each check", async () => {
    const member = healthyMember();
    await withGateway(member, async (fetch, metrics) => {
      for (const path of ["/readyz", "/health", "/health"]) await fetch(path);
      member.isLearner = true;
      member.hasLeader = false;
      for (const path of ["/readyz", "/health"]) await fetch(path);
      const text = await metrics();
      assert.match(text, /^etcd_server_health_success 2$/m);
      assert.match(text, /^etcd_server_health_failures 1$/m);
      assert.match(text, /^etcd_server_healthcheck\{name="non_learner",type="readyz"\} 0$/m);
      assert.match(text, /^etcd_server_healthcheck\{name="data_corruption",type="readyz"\} 1$/m);
      for (const status of ["success", "error"]) {
        const labels = `name="non_learner",status="${status}",type="readyz"`;
        const series = `etcd_server_healthchecks_total{${labels}}`;
        assert.ok(text.includes(`${series} 1\n`), series);
      }
    });
  });
});

describe("methods", () => {
  it("other than GET and HEAD are refused on health and version", async () => {
    await withGateway(healthyMember(), async (fetch) => {
      for (const path of ["/health", "/livez", "/readyz", "/readyz/non_learner", "/version"]) {
        for (const method of ["POST", "PUT", "DELETE"]) {
          const { status, headers, body } = await fetch(path, { method });
          assert.deepEqual(
            [status, headers["allow"], body],
            [405, "GET", "Method Not Allowed\n"],
            path,
          );
        }
        assert.equal((await fetch(path, { method: "HEAD" })).status, 200);
      }
    });
  });
});

describe("/version", () => {
  it("returns the versions, or that they are not decided", async () => {
    const member = healthyMember();
    await withGateway(member, async (fetch) => {
      const { body, headers } = await fetch("/version");
      assert.equal(body, '{"etcdserver":"3.7.1","etcdcluster":"3.7.0","storage":"3.7.0"}');
      assert.equal(headers["content-type"], "application/json");
      member.versions = { server: "3.7.1", cluster: undefined, storage: undefined };
      assert.equal(
        (await fetch("/version")).body,
        '{"etcdserver":"3.7.1","etcdcluster":"not_decided","storage":"unknown"}',
      );
    });
  });
});

describe("other paths", () => {
  it("return 404 in plain text, whatever the method", async () => {
    await withGateway(healthyMember(), async (fetch) => {
      for (const path of ["/", "/v2/keys", "/health/x", "/..%2f..%2fetc", "/a?b=c"]) {
        const { status, headers, body } = await fetch(path, { method: "POST" });
        assert.deepEqual([status, body], [404, "404 page not found\n"], path);
        assert.equal(headers["content-type"], "text/plain; charset=utf-8");
        assert.equal(headers["x-powered-by"], undefined);
      }
    });
  });

  it("shows variables as expvar does, if there are any", async () => {
    const variables = () => ({ cmdline: ["a"], "raft.status": { term: 2 } });
    const ask = async (fetch: Fetch, status: number, body: string): Promise<void> => {
      const answer = await fetch("/debug/vars");
      assert.deepEqual([answer.status, answer.body], [status, body]);
    };
    const text = '{\n"cmdline": ["a"],\n"raft.status": {"term":2}\n}\n';
    await withGateway(healthyMember(), (fetch) => ask(fetch, 200, text), {}, { variables });
    await withGateway(healthyMember(), (fetch) => ask(fetch, 404, "404 page not found\n"));
  });

  it("accepts whole URLs, as proxies send them", async () => {
    await withGateway(healthyMember(), async (fetch) => {
      assert.equal((await fetch("http://member.example:2379/livez?verbose")).status, 200);
    });
  });

  it("sets headers that prevent browsers from showing a response as a page", async () => {
    await withGateway(healthyMember(), async (fetch) => {
      for (const path of ["/health", "/version", "/metrics", "/nothing"]) {
        const { headers } = await fetch(path);
        assert.equal(headers["x-content-type-options"], "nosniff", path);
        assert.equal(
          headers["content-security-policy"],
          "default-src 'none'; frame-ancestors 'none'",
        );
        assert.equal(headers["access-control-allow-origin"], undefined);
      }
    });
  });

  it("passes mounted paths on, and returns unexpected errors as 500 without their text", async () => {
    const mounts = [
      { prefix: "/v3/", handle: (_request, response) => response.end("json") },
      {
        prefix: "/broken",
        handle: () => {
          throw new Error("secret");
        },
      },
    ] satisfies GatewayDependencies["mounts"];
    await withGateway(
      healthyMember(),
      async (fetch) => {
        assert.equal((await fetch("/v3/kv/range", { method: "POST" })).body, "json");
        assert.equal((await fetch("/v3")).status, 404);
        const { status, body } = await fetch("/broken");
        assert.deepEqual([status, body], [500, "Internal Server Error\n"]);
      },
      {},
      { mounts },
    );
  });
});

describe("access", () => {
  it("refuses hosts that are not listed", async () => {
    await withGateway(
      healthyMember(),
      async (fetch) => {
        for (const host of ["good.example", "GOOD.example:2379", "[::1]:2379", "::1"]) {
          const expected = host === "::1" ? 421 : 200;
          assert.equal((await fetch("/health", { headers: { host } })).status, expected, host);
        }
        for (const host of [
          "evil.example",
          "good.example.evil.example",
          "good.example@evil.example",
        ]) {
          const { status, body } = await fetch("/health", { headers: { host } });
          assert.equal(status, 421, host);
          assert.ok(body.includes(JSON.stringify(host)));
        }
      },
      { allowedHosts: ["good.example", "::1"] },
    );
  });

  it("allows listed origins in browsers, and responds to preflights", async () => {
    await withGateway(
      healthyMember(),
      async (fetch) => {
        const headers = { origin: "https://a.example" };
        const {
          status,
          headers: answered,
          body,
        } = await fetch("/v3/kv/put", { method: "OPTIONS", headers });
        assert.deepEqual([status, body], [200, ""]);
        assert.equal(answered["access-control-allow-origin"], "https://a.example");
        assert.equal(answered["access-control-allow-methods"], "POST, GET, OPTIONS, PUT, DELETE");
        assert.equal(
          answered["access-control-allow-headers"],
          "accept, content-type, authorization, traceparent, tracestate",
        );
        const other = await fetch("/health", { headers: { origin: "https://b.example" } });
        assert.equal(other.headers["access-control-allow-origin"], undefined);
      },
      { corsOrigins: ["https://a.example"] },
    );
    await withGateway(
      healthyMember(),
      async (fetch) => {
        assert.equal((await fetch("/health")).headers["access-control-allow-origin"], "*");
      },
      { corsOrigins: ["*"] },
    );
  });
});
