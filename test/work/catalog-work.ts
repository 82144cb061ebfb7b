/** The work of reads that return little of a large catalog. */
import assert from "node:assert/strict";
import type { CountedPrograms, Work } from "./counted-programs.ts";
import { send, startStore } from "./set-up.ts";

const nodes = 10;
const instances = 120;
const reads = 4;

export async function countCatalog(programs: CountedPrograms): Promise<Record<string, Work>> {
  const endpoints = `--endpoints=${(await startStore(programs)).join()}`;
  const agent = programs.start("quorate-agent", [
    endpoints,
    ...["--node=host", "--advertise-address=127.0.0.1"],
    ...["--http-address=127.0.0.1:0", "--dns-address=127.0.0.1:0"],
  ]);
  await programs.until(agent, /"serving".*\n/);
  const url = `http://127.0.0.1:${agent.log.match(/"httpPort":(\d+)/)?.[1]}/v1`;
  const registrations = Array.from({ length: nodes }, (_, node) => {
    const Checks = Array.from({ length: 40 }, (_, at) => {
      return { CheckID: `c${at}`, Name: "check", Status: node + at === 0 ? "critical" : "passing" };
    });
    const body = JSON.stringify({ Node: `n${node}`, Address: "127.0.0.2", Checks });
    return send("PUT", `${url}/catalog/register`, body);
  });
  await programs.finish(Promise.all(registrations));
  /** Each filter is another query, so no response comes from the agent's cache. */
  const read = async (at: number): Promise<void> => {
    const path = `health/state/critical?filter=${encodeURIComponent(`Node != "other-${at}"`)}`;
    assert.equal(JSON.parse(await programs.finish(send("GET", `${url}/${path}`))).length, 1);
  };
  await read(0);
  await programs.pass(1_000);
  const failing = await programs.count(reads, async () => {
    for (let at = 1; at <= reads; at++) await read(at);
  });

  const services = Array.from({ length: instances }, (_, at) => {
    const Service = { ID: `i${at}`, Service: `s${at % 3}`, Tags: ["http"] };
    const body = JSON.stringify({ Node: `n${at % nodes}`, Address: "127.0.0.2", Service });
    return send("PUT", `${url}/catalog/register`, body);
  });
  await programs.finish(Promise.all(services));
  const pages = programs.start("quoratectl", ["console", endpoints, "--listen=127.0.0.1:0"]);
  await programs.until(pages, /Ctrl-C/);
  const countPage = async (path: string, total: number): Promise<Work> => {
    const page = `${pages.log.match(/http\S+\/console\//)?.[0]}api/${path}`;
    const show = async (): Promise<void> =>
      assert.equal(JSON.parse(await programs.finish(send("GET", page))).total, total);
    await show();
    return await programs.count(reads, async () => {
      for (let at = 0; at < reads; at++) await show();
    });
  };
  return {
    "a list of one failing check among 400": failing,
    "the console's list of services, with 120 instances": await countPage("services", 3),
    "the console's list of nodes, with 120 instances": await countPage("nodes", nodes + 1),
  };
}
