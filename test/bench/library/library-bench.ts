/**
 * What `quorate-client` costs a program: its import beside etcd3's, and a balanced `fetch` beside a
 * plain one.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { join as joinCluster } from "@quorate/app";
import { stageClient } from "../../../.scripts/release/client.ts";
import { ChildProgram } from "../../support/child-program.ts";
import { ClusterProcesses } from "../../support/cluster-processes.ts";
import { median } from "../statistics.ts";
import { digits, layOut } from "../table.ts";

const require = createRequire(import.meta.url);
const rounds = 15;
const requests = 1_000;

type Row = readonly [title: string, ours: number, theirs: number];

/** Yields the table. */
export async function* measureLibrary(): AsyncGenerator<string> {
  const folder = await stageClient(await mkdtemp(join(tmpdir(), "quorate-client-")));
  try {
    const etcd3 = require.resolve("etcd3");
    const rows: readonly Row[] = [
      [
        "require, ms; etcd3",
        ...(await inTurns([`${folder}/index.js`, etcd3], (path) => load("require", path))),
      ],
      [
        "import, ms; etcd3",
        ...(await inTurns([`${folder}/index.mjs`, etcd3], (path) => load("await import", path))),
      ],
      ["us a GET; plain fetch", ...(await measureFetch(folder))],
    ];
    const columns = ["quorate-client", "peer", "ratio"].map((title) => ({
      title,
      align: "right" as const,
    }));
    const lines = rows.map(([title, ours, theirs]) => ({
      cells: [title, ...[ours, theirs, ours / theirs].map(digits)],
    }));
    yield layOut([{ title: "", align: "left" }, ...columns], lines);
  } finally {
    await rm(folder, { recursive: true });
  }
}

/** The medians of two things that are measured in turns. */
async function inTurns<Each>(
  pair: readonly [Each, Each],
  measure: (each: Each) => Promise<number>,
): Promise<[number, number]> {
  const ours: number[] = [];
  const theirs: number[] = [];
  for (let round = 0; round < rounds; round += 1) {
    ours.push(await measure(pair[0]));
    theirs.push(await measure(pair[1]));
  }
  return [median(ours), median(theirs)];
}

async function load(how: string, path: string): Promise<number> {
  const script = `(async (begin = process.hrtime.bigint()) => { ${how}(${JSON.stringify(path)}); console.log(Number(process.hrtime.bigint() - begin) / 1e6); })()`;
  return Number((await ChildProgram.run(process.execPath, ["-e", script])).stdout);
}

/** Three instances run in another process. The plain `fetch` also takes turns among them. */
async function measureFetch(folder: string): Promise<[number, number]> {
  await using cluster = await ClusterProcesses.start(1);
  const options = JSON.stringify({ endpoints: cluster.endpoints, service: "prices" });
  const script = `
    const serve = () => http.createServer((_, response) => response.end("42")).listen(0, "127.0.0.1");
    Promise.all([1, 2, 3].map(() => require(${JSON.stringify(folder)}).join({ ...${options}, server: serve() })))
      .then((apps) => console.error("ready", apps.map((app) => app.registration.instance.address).join()));`;
  await using service = new ChildProgram(process.execPath, ["-e", script], {
    timeoutMillis: 600_000,
  });
  const addresses =
    /ready (.*)/.exec(await service.errorOutput(/ready .*\n/))?.[1]?.split(",") ?? [];
  const library: { join: typeof joinCluster } = require(folder);
  await using app = await library.join({ endpoints: cluster.endpoints, calls: ["prices"] });
  const balanced = () => app.fetch("http://prices/items/7");
  const plain = (at: number) => fetch(`http://${addresses[at % 3]}/items/7`);
  return await inTurns([balanced, plain], async (get) => {
    const beginMillis = performance.now();
    for (let at = 0; at < requests; at += 1) await (await get(at)).text();
    return ((performance.now() - beginMillis) * 1_000) / requests;
  });
}
