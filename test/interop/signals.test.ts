/** All five programs give signals one meaning. Python lends them a terminal. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { ChildProgram } from "../support/child-program.ts";
import { freePorts } from "../support/free-port.ts";
import { startMemberInProcess } from "../support/member-in-process.ts";

const flagsOf: Record<string, (address: string, store: string, data: string) => string[]> = {
  quorate: (address, _store, data) => [
    ...[
      data,
      `--listen-client-urls=http://${address}`,
      `--advertise-client-urls=http://${address}`,
    ],
    "--listen-peer-urls=http://127.0.0.1:0",
  ],
  "quorate-agent": (address, store, data) => [
    ...[store, data, `--http-address=${address}`, "--dns-address=127.0.0.1:0"],
    "--advertise-address=127.0.0.1",
  ],
  "quorate-aggregator": (address, store, data) => [
    ...[store, data, `--listen-url=http://${address}`],
    "--remote-write-url=http://127.0.0.1:1/api/v1/write",
  ],
  "quorate-exporter": (address, store) => [store, `--listen-address=${address}`],
  quoratectl: (_address, store) => [store, "watch", "key", "--rev=1"],
};

for (const [name, flags] of Object.entries(flagsOf))
  test(`${name} outlives SIGHUP, SIGUSR1 and SIGUSR2, and ends with its terminal`, async () => {
    await using member = await startMemberInProcess();
    await using client = connect({ endpoints: member.endpoint });
    await client.put("key", "ready to serve");
    const address = `127.0.0.1:${(await freePorts(1)).join()}`;
    await using program = new ChildProgram(
      "/usr/bin/python3",
      [
        join(import.meta.dirname, "python/terminal.py"),
        process.execPath,
        join(import.meta.dirname, "../../node_modules/.bin", name),
        ...flags(
          address,
          `--endpoints=${member.endpoint}`,
          `--data-dir=${member.directory}/program`,
        ),
      ],
      { timeoutMillis: 120_000 },
    );
    await program.output(/"serving"|ready to serve/);
    const pid = Number(/^pid (\d+)/.exec(program.stdout)?.[1]);
    for (const signal of ["SIGHUP", "SIGUSR1", "SIGUSR2"]) process.kill(pid, signal);

    await client.put("key", "after the signals");
    if (name === "quoratectl") await program.output(/after the signals/);
    else assert.match(await (await fetch(`http://${address}/metrics`)).text(), /^# HELP/);
    assert.doesNotMatch(program.stdout, /Debugger|"stopping"|shutting down/);
    program.closeInput();
    assert.match((await program.end()).stdout, /ended\n$/);
  });
