import assert from "node:assert/strict";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { unescape } from "node:querystring";
import { Readable } from "node:stream";
import { describe, test } from "node:test";
import { encodeLabels, RemoteWriteFlushBuilder } from "@quorate/aggregator";
import { parseSelector } from "@quorate/rules";
import { compressSync } from "snappy";
import { freePorts } from "../../../test/support/free-port.ts";
import { readArrivals } from "../src/series/aggregator.ts";
import { JsonItems } from "../src/series/json-items.ts";
import { readPrometheus } from "../src/series/prometheus.ts";
import { readSeries } from "../src/series/read-series.ts";
import { receiveRemoteWrite } from "../src/series/remote-write.ts";
import { SeriesCollector } from "../src/series/series-collector.ts";

const never = new AbortController().signal;

/** Keeps ids, each with its type if that is known. */
function collector(limit = 100, match?: string): SeriesCollector & { readonly ids: string[] } {
  const ids: string[] = [];
  const selector = match === undefined ? undefined : parseSelector(match);
  const series = new SeriesCollector({ limit, selector }, ({ id }, type) =>
    ids.push(type === undefined ? id : `${id} ${type}`),
  );
  return Object.assign(series, { ids });
}

async function readText(text: string, series = collector()): Promise<readonly string[]> {
  await readSeries({ name: "standard input", open: () => Readable.from([text]) }, series);
  return series.ids;
}

/** Responds to every request, and notes what was asked. */
async function serve(
  respond: (url: URL) => readonly [status: number, body: string],
  run: (address: string) => Promise<void>,
): Promise<string[]> {
  const asked: string[] = [];
  const server = createServer(({ headers, url = "" }, response) => {
    const { authorization = "", "x-scope-orgid": tenant = "" } = headers;
    asked.push(`${authorization} ${String(tenant)} ${unescape(url.replaceAll("+", " "))}`);
    const [status, body] = respond(new URL(url, "http://server"));
    response.writeHead(status).end(body);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  try {
    await run(`127.0.0.1:${(server.address() as AddressInfo).port}`);
  } finally {
    server.close();
  }
  return asked;
}

describe("readSeries", () => {
  test("reads series once each, a copy of /metrics with its types, and ids of M3", async () => {
    const text = `\ufeff# TYPE up gauge\nup{job="a"} 1\r\n\n  up{job="b"}\nup{job="a"}\nm3+cpu+host=a`;
    const expected = ['up{job="a"} gauge', 'up{job="b"} gauge', "m3+cpu+host=a"];
    assert.deepEqual(await readText(text), expected);
  });

  test("reads UTF-16, and rejects Latin-1", async () => {
    const text = 'x{city="Zürich"}';
    const series = collector();
    await readSeries(
      {
        name: "standard input",
        open: () => Readable.from([Buffer.from(`\ufeff${text}\r\n`, "utf16le")]),
      },
      series,
    );
    assert.deepEqual(series.ids, [text]);
    const latin = readSeries(
      { name: "standard input", open: () => Readable.from([Buffer.from(text, "latin1")]) },
      collector(),
    );
    await assert.rejects(latin, /standard input: not text; save it as UTF-8/);
  });

  test("says that series are missing only if there are more than the limit", async () => {
    const enough = collector(2);
    const few = collector(2);
    await readText("a\nb\na", enough);
    assert.deepEqual(await readText("a\nb\nc", few), ["a", "b"]);
    assert.deepEqual([enough.gaps.size, few.gaps.size], [0, 1]);
  });

  test("names the line that is not a series", async () => {
    await assert.rejects(
      readText("up\nup{job=}"),
      /^OperationError: standard input:2: Cannot read metric/,
    );
  });
});

test("JsonItems finds the same items wherever the text is cut", () => {
  const items = [{ a: '}"{\\', b: [{}] }, { c: "]" }];
  const text = JSON.stringify({ data: { result: items }, warnings: ["{"] });
  for (let at = 0; at <= text.length; at++) {
    const reader = new JsonItems(3);
    const found = [...reader.take(text.slice(0, at)), ...reader.take(text.slice(at))];
    assert.deepEqual(
      found.map((item): unknown => JSON.parse(item)),
      items,
    );
    assert.equal(reader.rest, '{"data":{"result":[0,0]},"warnings":["{"]}');
  }
});

describe("readPrometheus", () => {
  const success = (data: unknown): string => JSON.stringify({ status: "success", data });
  const vector = success({ result: [{ metric: { __name__: "keys_total", job: "a" } }] });
  const prometheus =
    (body: string) =>
    ({ pathname, searchParams }: URL): readonly [number, string] => {
      if (pathname.endsWith("/metadata"))
        return [200, success({ keys_total: [{ type: "gauge" }] })];
      if (pathname.endsWith("/values")) return [200, success(["keys_total", "up"])];
      const isTime = searchParams.get("query") === "vector(1)";
      return [200, isTime ? success({ result: [{ value: [4_000, "1"] }] }) : body];
    };

  test("asks for the live series of each name at the server's time, as its user", async () => {
    const series = collector(5, '{__name__=~"k.+", job="a"}');
    const asked = await serve(prometheus(vector), (address) =>
      readPrometheus({ url: `http://me:x%20y@${address}/p/`, tenant: "t", signal: never }, series),
    );
    assert.deepEqual(series.ids, ['keys_total{job="a"} gauge']);
    assert.deepEqual([...series.gaps], []);
    const paths = [
      "query?query=vector(1)",
      "metadata",
      "label/__name__/values?start=400&end=4000",
      "status/config",
      "status/metric_names_stats?limit=1",
      "status/tsdb",
      'query?query=# quoratectl lists series\n{__name__="keys_total", job="a"}&time=4000',
    ];
    assert.deepEqual(
      asked,
      paths.map((path) => `Basic ${btoa("me:x y")} t /p/api/v1/${path}`),
    );
  });

  test("adds external labels, and tells how often and how late samples come", async () => {
    const series = collector(5, 'keys_total{cluster="1.10"}');
    const yaml = "global:\n  external_labels:\n    cluster: 1.10\n    job2: ''\n";
    const values = [3_700, 3_730, 3_760, 3_820, 3_850].map((seconds) => [seconds, "1"]);
    const respond = (url: URL): readonly [number, string] => {
      if (url.pathname.endsWith("/config")) return [200, success({ yaml })];
      const query = url.searchParams.get("query") ?? "";
      if (query.includes("cluster")) return [200, success({ result: [] })];
      if (query.includes("timestamp("))
        return [200, success({ result: [{ metric: { job: "a" }, value: [4_000, "90"] }] })];
      const isRange = query.endsWith('"keys_total", job="a"}[900s]');
      return prometheus(isRange ? success({ result: [{ values }] }) : vector)(url);
    };
    await serve(respond, async (address) => {
      await readPrometheus({ url: `http://${address}`, signal: never }, series);
      const found = await series.cadences?.of(["keys_total"]);
      assert.deepEqual(found?.get("keys_total"), [
        { job: "a", everyMillis: 30_000, lateMillis: 90_000 },
      ]);
    });
    assert.deepEqual(series.ids, ['keys_total{cluster="1.10",job="a"} gauge']);
  });

  test("says what is wrong", async () => {
    const cases = [
      [() => [400, '{"status":"error","error":"parse error"}'] as const, /: parse error$/],
      [() => [404, "<html>"] as const, /: it responds with 404, expected the API of Prometheus$/],
      [() => [401, ""] as const, { message: /401, expected credentials/, remedy: "credentials" }],
      [prometheus(vector.slice(0, -30)), /expected the API of Prometheus$/],
    ] as const;
    for (const [respond, problem] of cases) {
      await serve(respond, (address) =>
        assert.rejects(
          readPrometheus({ url: `http://${address}`, signal: never }, collector()),
          problem,
        ),
      );
    }
    const [port] = await freePorts(1);
    const gone = readPrometheus({ url: `http://127.0.0.1:${port}`, signal: never }, collector());
    await assert.rejects(
      gone,
      /^OperationError: Cannot reach http:\/\/127\.0\.0\.1:\d+: ECONNREFUSED/,
    );
  });
});

test("readArrivals reads the types that an aggregator states, and notices an incomplete list", async () => {
  for (const [end, gaps] of [
    ["# EOF\n", 0],
    ["# CUT the instance stops\n", 1],
    ["", 1],
  ] as const) {
    const series = collector();
    const asked = await serve(
      () => [200, `# STATED a delta\na{b="1"}\n# STATED\na{b="2"}\n${end}`],
      (address) =>
        readArrivals({ url: `http://${address}`, token: "x", signal: never }, 1_500, series),
    );
    assert.deepEqual(asked, ["Bearer x  /arrivals?seconds=1.5"]);
    assert.deepEqual([series.ids, series.gaps.size], [['a{b="1"} delta', 'a{b="2"}'], gaps]);
  }
});

describe("receiveRemoteWrite", () => {
  const requestOf = (labels: Readonly<Record<string, string>>): Uint8Array => {
    const builder = new RemoteWriteFlushBuilder({ windowMillis: 0, endMillis: 0 });
    builder.add(
      encodeLabels(Object.entries(labels).map(([name, value]) => ({ name, value }))),
      1,
      1,
    );
    return compressSync(Buffer.concat(builder.finish().requests));
  };

  test("collects what Prometheus sends up to the limit, and rejects invalid requests", async () => {
    const set = collector(1);
    const statuses: number[] = [];
    let sending: Promise<void> | undefined;
    const send = async (address: string): Promise<void> => {
      const post = async (body: Uint8Array): Promise<void> => {
        const headers = { "content-type": "application/x-protobuf" };
        statuses.push((await fetch(address, { method: "POST", body, headers })).status);
      };
      statuses.push((await fetch(address)).status);
      await post(Buffer.from("no snappy"));
      await post(requestOf({ __name__: "up", job: "a" }));
      const headers = { "content-type": "application/json" };
      const body = JSON.stringify({ tags: { __name__: "up", job: "b" }, timestamp: 1, value: 1 });
      const url = new URL("/api/v1/json/write", address);
      statuses.push((await fetch(url, { method: "POST", body, headers })).status);
    };
    await receiveRemoteWrite(
      {
        url: "http://127.0.0.1:0/write",
        listenMillis: 600_000,
        signal: never,
        onListening: (address) => {
          sending = send(address);
        },
      },
      set,
    );
    await sending;
    assert.deepEqual(statuses, [405, 400, 204, 200]);
    assert.deepEqual(set.ids, ['up{job="a"}']);
  });

  test("ends when it is interrupted", async () => {
    const interruption = new AbortController();
    await receiveRemoteWrite(
      {
        url: "http://127.0.0.1:0",
        listenMillis: 600_000,
        signal: interruption.signal,
        onListening: () => interruption.abort(),
      },
      collector(),
    );
  });
});
