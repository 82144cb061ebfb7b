/**
 * The lists hold what deploy/manual/upgrading.md promises: the programs' flags, defaults, routes and
 * metrics, and the libraries' exports.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { connect } from "@quorate/client";
import { NodeFileSystem, noopLogger as logger } from "@quorate/platform";
import { memberCatalogue } from "@quorate/telemetry";
import { loadOptions } from "@quorate/server";
import { type Node, type Settings, byFlag, flagsHelp, variableOf } from "@quorate/program";
import { agentCatalogue } from "../../../packages/agent/src/agent-catalogue.ts";
import { commandLine as agentLine } from "../../../packages/agent/src/options.ts";
import { addressOf, connectBy } from "../../../packages/app/src/options.ts";
import { aggregatorCatalogue } from "../../../packages/aggregator/src/aggregator-metrics.ts";
import { commandLine as aggregatorLine } from "../../../packages/aggregator/src/options.ts";
import { routerCatalogue } from "../../../packages/aggregator/src/router-metrics.ts";
import { RouterProcess } from "../../../packages/aggregator/src/router-process.ts";
import { program } from "../../../packages/ctl/src/commands.ts";
import { globalFlags, withEnvironment } from "../../../packages/ctl/src/program/global-flags.ts";
import { exporterCatalogue } from "../../../packages/exporter/src/standalone/exporter-catalogue.ts";
import { commandLine as exporterLine } from "../../../packages/exporter/src/standalone/exporter-options.ts";
import { jsonRoutes } from "../../../packages/gateway/src/json/json-routes.ts";
import { helpText as memberHelp } from "../../../packages/server/src/config/flags.ts";
import { httpRoutes, rpcMethods } from "../access/routes.ts";

const run = promisify(execFile);
const root = join(import.meta.dirname, "../../..");

/** Names by where they are offered. */
const names = readNames("names.txt");
/** Members by the types that have them, such as `quorate-client ServerError, TransportError`. */
const members = readNames("members.txt");
/** The sources of the libraries. `quorate/client` is a copy of `quorate-client`. */
const libraries = new Map([
  ["quorate-client", join(root, "packages/app/src/index.ts")],
  ["quorate/server/testing", join(root, "packages/server/src/testing/test-cluster.ts")],
]);

function readNames(file: string): ReadonlyMap<string, readonly string[]> {
  const lines = readFileSync(join(import.meta.dirname, file), "utf8")
    .trim()
    .split("\n");
  return new Map(
    lines.map((line) => {
      const [place = "", list = ""] = line.split(": ");
      return [place, list.split(" ")];
    }),
  );
}

test("a library exports exactly the names that names.txt lists", () => {
  for (const [library, file] of libraries) {
    assert.deepEqual(
      exportsOf(readFileSync(file, "utf8")).toSorted(),
      listed(`exports of ${library}`).toSorted(),
      `A name that ${library} exports must keep working, and belongs in test/integration/compatibility/names.txt`,
    );
  }
});

test("the libraries' types have the members that members.txt lists", async () => {
  const folder = join(root, ".cache/compatibility");
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "members.ts"), `${useMembers()}\nexport {};\n`);
  const compilerOptions = { rootDir: "../..", incremental: false };
  const config = { extends: "../../tsconfig.json", include: ["*.ts"], compilerOptions };
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify(config));
  const compiler = join(root, "node_modules/typescript/bin/tsc");
  await run(process.execPath, [compiler, "-p", folder]).catch(({ stdout }) => assert.fail(stdout));
});

/** The values and types that a formatted source file exports; `export *` gives the name `*`. */
function exportsOf(source: string): readonly string[] {
  const code = source.replace(/^\s*(\/\*.*?\*\/|\/\/[^\n]*)/gms, "");
  const keywords = "(?:(?:abstract|async|class|const|declare|function\\*?|interface|let|type) )*";
  const statement = new RegExp(`^export ${keywords}(?:\\{([^}]*)\\}|(\\w+|\\*))`, "gm");
  return [...code.matchAll(statement)].flatMap(
    ([, list, name]) => (list ?? name)?.match(/[\w*]+(?=\s*(,|$))/g) ?? [],
  );
}

/**
 * A program that compiles if the types have their members. A union has those of all its types.
 *
 *     null as unknown as [Members<import("…/index.ts").Client>["close"], …];
 */
function useMembers(): string {
  const lines = ["type Members<T> = { [Name in T extends unknown ? keyof T : never]: unknown };"];
  for (const [place, list] of members) {
    const [entry = "", types = ""] = place.split(/ (.*)/);
    const keys = list.map((name) => (name.startsWith("Symbol.") ? `typeof ${name}` : `"${name}"`));
    for (const type of types.split(", ")) {
      const path = type.replace(/^(typeof )?/, `$1import("${libraries.get(entry)}").`);
      const uses = keys.map((key) => `Members<${path}>[${key}]`);
      lines.push(`null as unknown as [${uses.join(", ")}];`);
    }
  }
  return lines.join("\n");
}

function listed(place: string): readonly string[] {
  return names.get(place) ?? assert.fail(`names.txt has no ${place}`);
}

function assertOffers(place: string, offered: Iterable<string>): void {
  const all = new Set(offered);
  assert.deepEqual(
    listed(place).filter((name) => !all.has(name)),
    [],
    place,
  );
}

test("a member, the agent, the aggregator and the exporter take their flags and variables", async () => {
  type Parse = (words: string[], variables: Record<string, string>) => unknown;
  const programs: readonly (readonly [string, Parse, ...string[]])[] = [
    ["quorate", loadOptions, "ETCD_", "QUORATE_"],
    ["quorate-agent", agentLine.parse, "QUORATE_AGENT_"],
    ["quorate-aggregator", aggregatorLine.parse, "QUORATE_AGGREGATOR_"],
    ["quorate-exporter", exporterLine.parse, "QUORATE_EXPORTER_"],
  ];
  for (const [name, parse, ...prefixes] of programs) {
    // A value may be refused, but not with the words that an unknown name gets.
    const outcome = async (flag: string, prefix?: string): Promise<string> => {
      const variable = variableOf(flag, prefix ?? "");
      const needed = name === "quorate-aggregator" ? ["--remote-write-url=none"] : [];
      const parsed = await (prefix === undefined
        ? parse([`--${flag}=1`], {})
        : parse(needed, { [variable]: "1" }));
      return JSON.stringify(parsed);
    };
    const unknown = /unrecognized|unknown|not known|not defined|not supported/i;
    for (const prefix of [undefined, ...prefixes]) {
      assert.match(await outcome("zzzz", prefix), unknown, `${name} ${prefix}`);
      for (const flag of listed(`flags of ${name}`)) {
        if (flag === "help" || flag === "version") continue;
        assert.doesNotMatch(await outcome(flag, prefix), unknown, `${name} ${prefix} ${flag}`);
      }
    }
  }
});

test("an application takes its variables", async () => {
  const outcome = async (variables: Record<string, string>): Promise<string> => {
    const { env } = process;
    process.env = variables;
    try {
      await using client = connectBy({}, logger);
      return `${addressOf({})} ${client.endpoints.join()}`;
    } catch (error) {
      return String(error);
    } finally {
      process.env = env;
    }
  };
  // A variable alone either takes effect or is refused.
  const ignored = await outcome({ QUORATE_APP_ZZZZ: "none" });
  for (const variable of listed("variables of an application"))
    assert.notEqual(await outcome({ [variable]: "none" }), ignored, variable);
});

/** The flags of each command of quoratectl, by the words that name it. */
function* commandsOf(node: Node, words = "quoratectl"): Generator<readonly [string, Settings]> {
  if (node === program) yield [words, globalFlags];
  if ("flags" in node) yield [words, node.flags];
  else for (const each of node.commands) yield* commandsOf(each, `${words} ${each.name}`);
}

const commands = new Map(commandsOf(program));

test("quoratectl has its commands, flags and variables", () => {
  for (const place of names.keys()) {
    if (!place.startsWith("flags of quoratectl")) continue;
    const flags = commands.get(place.replace("flags of ", ""));
    assertOffers(place, flags === undefined ? [] : ["help", ...byFlag(flags).keys()]);
  }
  for (const variable of listed("variables of quoratectl")) {
    const [flag = ""] = withEnvironment(new Map(), { [variable]: "1" }).keys();
    assert.equal(variableOf(flag, ""), variable.replace(/^[A-Z]+_/, ""));
  }
});

test("every flag has its default", () => {
  const helps = new Map([
    ["quorate", memberHelp()],
    ...[agentLine, aggregatorLine, exporterLine].map(
      (line) => [line.name, line.helpText()] as const,
    ),
    ...[...commands].map(([words, flags]) => [words, flagsHelp(flags)] as const),
  ]);
  for (const place of names.keys()) {
    if (!place.startsWith("defaults of ")) continue;
    const help = helps.get(place.replace("defaults of ", "")) ?? "";
    const rows = help.matchAll(/^ +(?:-\w, )?--([\w-]+) .*\(default (\S+)\)$/gm);
    assertOffers(
      place,
      [...rows].map(([, flag, value]) => `${flag}=${value}`),
    );
  }
});

test("every metric has its name", () => {
  assertOffers("metrics of a member", Object.keys(memberCatalogue));
  assertOffers("metrics of the agent", Object.keys(agentCatalogue));
  assertOffers("metrics of the exporter", Object.keys(exporterCatalogue));
  assertOffers("metrics of the aggregator", Object.keys(aggregatorCatalogue));
  assertOffers("metrics of a router", Object.keys(routerCatalogue));
});

test("every route is served", async () => {
  assertOffers("methods of gRPC", rpcMethods.keys());
  assertOffers("routes of the JSON API", jsonRoutes.keys());
  await using client = connect({ endpoints: "127.0.0.1:1" });
  const parsed = aggregatorLine.parse(["--role=router"], {});
  assert.ok(parsed.kind === "run");
  const router = new RouterProcess(parsed.options, { client, files: new NodeFileSystem(), logger });
  const tables = { ...(await httpRoutes()), router: router.routes };
  for (const [listener, routes] of Object.entries(tables)) {
    const missing = listed(`routes of ${listener}`).filter((line) => {
      const [method, path = ""] = line.split(",");
      return !routes.some(
        (route) =>
          (route.methods === "any" || route.methods.some((each) => each === method)) &&
          new RegExp(`^${route.path.replace(/:\w+/g, "[^/]+").replace("*", ".*")}$`).test(path),
      );
    });
    assert.deepEqual(missing, [], listener);
  }
});
