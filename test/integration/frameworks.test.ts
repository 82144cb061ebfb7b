/** The manual's recipes for Express, Fastify and NestJS, as programs with the real packages. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { connect } from "@quorate/client";
import { Registry } from "@quorate/recipes";
import { ChildProgram } from "../support/child-program.ts";
import { until } from "../support/deadline.ts";
import { unboundPort } from "../support/free-port.ts";
import { blockOf } from "../support/manual.ts";
import { startMemberInProcess } from "../support/member-in-process.ts";

const root = join(import.meta.dirname, "../..");
const timeoutMillis = 120_000;
// The programs must be inside the repository, to find its packages.
mkdirSync(join(root, ".cache"), { recursive: true });
const folder = mkdtempSync(join(root, ".cache/frameworks-"));
const member = await startMemberInProcess();
const client = connect({ endpoints: member.endpoints, defaultDeadlineMillis: timeoutMillis });
after(async () => {
  client.close();
  await member[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});

/** A Nest application whose start waits for a line of input, as it might for its database. */
const nestMain = `
import { once } from "node:events";
import { Controller, Get } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
@Controller() class Totals {
  @Get("total") total() { return "42"; }
  async onModuleInit() { console.log("joined"); await once(process.stdin, "data"); }
}
@Module({ imports: [QuorateModule], controllers: [Totals] }) class Shop {}
const nest = await NestFactory.create(Shop, { logger: ["error"] });
await nest.enableShutdownHooks().listen(8080, "127.0.0.1");`;

/** Writes a program for a service of that name, on a free port. */
async function write(service: string, extension: string, source: string): Promise<string> {
  const port = await unboundPort();
  const file = join(folder, `${service}.${extension}`);
  writeFileSync(file, source.replaceAll("8080", `${port}`).replace('"cart"', `"${service}"`));
  return file;
}

function start(service: string): ChildProgram {
  const environment = { QUORATE_APP_ENDPOINTS: member.endpoint, QUORATE_APP_ADDRESS: "127.0.0.1" };
  const file = join(folder, `${service}.mjs`);
  return new ChildProgram(process.execPath, [file], { environment, timeoutMillis });
}

async function addressOf(service: string): Promise<string | undefined> {
  return (await new Registry(client).resolve(service)).instances[0]?.address;
}

/** The instance responds when it is offered, and still does when it has left the catalog. */
async function assertServesToTheEnd(service: string, program: ChildProgram): Promise<void> {
  const address = await until(timeoutMillis, `${service} to be offered`, () => addressOf(service));
  const assertServes = async (): Promise<void> =>
    assert.equal(await (await fetch(`http://${address}/total`)).text(), "42");
  await assertServes();
  program.signal("SIGTERM");
  while ((await addressOf(service)) !== undefined) await assertServes();
  await assertServes();
  const { code, stderr } = await program.end();
  // Nest ends itself with the signal that it got.
  assert.ok(code === 0 || code === "SIGTERM", stderr);
  assert.doesNotMatch(stderr, /in time|Error/);
}

describe("a service of the manual is offered only while it responds", { concurrency: true }, () => {
  test("Express", async () => {
    // The rest of the block calls the service, and ends it.
    const [recipe = ""] = blockOf("node.md", '"express"').split("void app.lead");
    await write("express", "mjs", recipe);
    await using program = start("express");
    await assertServesToTheEnd("express", program);
  });

  test("Fastify", async () => {
    await write("fastify", "mjs", blockOf("node.md", '"fastify"').replace("0.0.0.0", "127.0.0.1"));
    await using program = start("fastify");
    await assertServesToTheEnd("fastify", program);
  });

  test("NestJS", async () => {
    const file = await write("nest", "mts", blockOf("node.md", "@nestjs/common") + nestMain);
    const flags = ["--ignoreConfig", "--noCheck", "--noResolve", "--module", "nodenext"];
    const decorators = ["--experimentalDecorators", "--emitDecoratorMetadata"];
    const compiler = join(root, "node_modules/typescript/bin/tsc");
    const words = [compiler, file, ...flags, ...decorators];
    const compiled = await ChildProgram.run(process.execPath, words, { timeoutMillis });
    assert.equal(compiled.code, 0, compiled.stdout);
    await using program = start("nest");
    await program.output(/joined/);
    assert.equal(await addressOf("nest"), undefined);
    program.write("ready\n");
    await assertServesToTheEnd("nest", program);
  });
});
