// Runs the programs of `npm start`: a member and, once it serves, an agent and an aggregator.
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { constants } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../", import.meta.url));

interface Companion {
  stop(): Promise<void>;
}

/**
 * Runs the programs until a signal comes or the member ends.
 *
 * @param given - Flags of the member.
 * @returns The member's exit code, as a shell would give it.
 */
export async function start(given: string[]): Promise<number> {
  const { ETCD_DATA_DIR, QUORATE_DATA_DIR } = process.env;
  const isPlaced = given.some((argument) => /^--?(data-dir|config-file|v)(=|$)/.test(argument));
  const place = isPlaced || ETCD_DATA_DIR || QUORATE_DATA_DIR ? [] : ["--data-dir=.quorate"];
  const isVerbose =
    given.some((argument) => /^--?log-(level|format)(=|$)/.test(argument)) ||
    Object.keys(process.env).some((name) => /^(ETCD|QUORATE)_LOG_(LEVEL|FORMAT)$/.test(name));
  const member = launch("dist/bin/quorate.js", [...place, ...given], {}, "pipe");

  let companions: Companion[] | undefined;
  let stopped: Promise<unknown> | undefined;
  const stopCompanions = () =>
    (stopped ??= Promise.all((companions ?? []).map((companion) => companion.stop())));
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) {
    // The agent and the aggregator write to the member while they stop.
    process.on(signal, async () => {
      await stopCompanions();
      member.kill(signal === "SIGINT" ? "SIGINT" : "SIGTERM");
    });
  }

  let directory = "";
  /** @param line - Of the member's log. */
  const listen = (line: string): void => {
    if (isVerbose || !line.startsWith('{"level":"info"')) console.error(line);
    const [, quoted] = /"settings in force".*"data-dir": ?("(?:[^"\\]|\\.)*")/.exec(line) ?? [];
    if (quoted !== undefined) directory = String(JSON.parse(quoted));
    const [, endpoint] = /"ready to serve client requests".*"http:..([^"]+)"/.exec(line) ?? [];
    if (endpoint === undefined || companions !== undefined || stopped !== undefined) return;
    companions = startCompanions(endpoint, directory, isVerbose ? "info" : "warn");
    console.log(greeting(endpoint));
  };
  if (member.stderr) createInterface({ input: member.stderr }).on("line", listen);

  await once(member, "close");
  await stopCompanions();
  return member.exitCode ?? 128 + constants.signals[member.signalCode ?? "SIGTERM"];
}

/**
 * Gives the settings of the aggregator, as variables. The tests of the documents use them too.
 *
 * @param endpoint - Of the member.
 * @param directory - Of the member's data.
 */
export function aggregatorSettings(endpoint: string, directory: string): Record<string, string> {
  return {
    QUORATE_AGGREGATOR_ENDPOINTS: endpoint,
    // The default is the host's name, which on a laptop changes with the network.
    QUORATE_AGGREGATOR_ID: "local",
    QUORATE_AGGREGATOR_DATA_DIR: join(directory, "aggregator"),
    QUORATE_AGGREGATOR_REMOTE_WRITE_URL: "none",
    // Results come sooner than by default. Prometheus holds a sample back for up to five seconds.
    QUORATE_AGGREGATOR_LATENESS: "6s",
  };
}

/**
 * Starts the agent and the aggregator.
 *
 * @param endpoint - Of the member.
 * @param directory - Of the member's data.
 */
function startCompanions(endpoint: string, directory: string, logLevel: string): Companion[] {
  return [
    startCompanion("agent", {
      QUORATE_AGENT_ENDPOINTS: endpoint,
      QUORATE_AGENT_ADVERTISE_ADDRESS: "127.0.0.1",
      QUORATE_AGENT_LOG_LEVEL: logLevel,
    }),
    startCompanion("aggregator", {
      ...aggregatorSettings(endpoint, directory),
      QUORATE_AGGREGATOR_LOG_LEVEL: logLevel,
    }),
  ];
}

/** Starts a program beside the member. The others go on if it cannot, as when its port is taken. */
function startCompanion(name: "agent" | "aggregator", settings: Record<string, string>): Companion {
  const child = launch(`dist/bin/quorate-${name}.js`, [], settings, "inherit");
  const ended = once(child, "exit").then(() => {
    if (!child.killed) console.error(`The ${name} has ended; the rest runs without it.`);
  });
  return {
    stop: async () => {
      child.kill();
      const limit = setTimeout(() => child.kill("SIGKILL"), 10_000);
      await ended;
      clearTimeout(limit);
    },
  };
}

/**
 * Starts a program in a process group of its own. Ctrl-C then reaches only this process, which ends
 * the programs in order.
 *
 * @param settings - Variables, which those of the user override.
 * @param log - Where standard error goes.
 */
function launch(
  path: string,
  given: string[],
  settings: Record<string, string>,
  log: "pipe" | "inherit",
): ChildProcess {
  return spawn(process.execPath, [".scripts/tether.js", root + path, ...given], {
    cwd: root,
    env: { ...settings, ...process.env },
    stdio: ["inherit", "inherit", log, "pipe"],
    detached: true,
  });
}

/** @param endpoint - Of the member. */
function greeting(endpoint: string): string {
  const {
    QUORATE_AGENT_HTTP_ADDRESS: http = "127.0.0.1:8500",
    QUORATE_AGENT_DNS_ADDRESS: dns = "127.0.0.1:8600",
    QUORATE_AGGREGATOR_LISTEN_URL: aggregator = "http://127.0.0.1:7206",
  } = process.env;
  return `
Quorate serves http://${endpoint}; an agent serves Consul's API and DNS,
and an aggregator takes samples at ${aggregator}.

  Console: http://${endpoint}/console/

In another terminal:

  npx quoratectl --endpoints=${endpoint} put greeting hello
  npx quoratectl --endpoints=${endpoint} doctor
  curl -X PUT -d '{"Name": "web", "Port": 8080}' http://${http}/v1/agent/service/register
  dig @${dns.replace(/:(\d+)$/, " -p $1")} web.service.consul SRV

Ctrl-C stops all three; the data stays. For the whole log: npm start -- --log-level=info
`;
}
