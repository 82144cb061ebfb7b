import {
  type Client,
  compare,
  EtcdError,
  type Instance,
  instanceProblems,
  op,
} from "@quorate/client";
import { onAbort } from "@quorate/platform";
import { CommandLineError } from "@quorate/program";
import { Calls, drain, firstAddress, PortWatch, stopMillisOf } from "@quorate/registry";
import { runChild } from "../program/child.ts";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { echoMillis } from "../program/interruption.ts";
import { type DescribedInstance, describeInstance } from "../services/described-instance.ts";
import type { InstanceFlags } from "../services/flags.ts";
import { Registration } from "./registration.ts";

/** Flags of `quoratectl run`. Times are in milliseconds. */
export interface RunFlags extends InstanceFlags {
  readonly ttl: number;
  readonly drain: number | undefined;
  readonly grace: number;
  readonly prefix: string;
}

const stoppingSignals = ["SIGINT", "SIGTERM", "SIGQUIT"] as const;
const passedSignals = ["SIGHUP", "SIGUSR1", "SIGUSR2", "SIGWINCH"] as const;

/** Runs a program, and keeps it registered while it is healthy. */
export async function run(
  context: Context,
  flags: RunFlags,
  [service = "", ...command]: readonly string[],
): Promise<void> {
  // `--` is required, or flags that are meant for the program would be parsed as ours.
  if (command.length !== context.afterDashes.length)
    throw new CommandLineError([
      "expected SERVICE, then -- and the command: run web --port 80 -- nginx",
    ]);
  const described = describeInstance(service, flags, firstAddress());
  const { id, host, port, hostPort, meta, probe } = described;
  const { tag: tags, weight } = flags;
  const instance: Instance = { service, id, address: hostPort, metadata: meta, tags, weight };
  const problems = instanceProblems(instance);
  if (problems.length > 0) throw new CommandLineError(problems);
  const client = await context.client();
  await checkPermission(client, `${flags.prefix}registry/${service}/${id}`);
  const registration = new Registration(client, {
    instance,
    prefix: flags.prefix,
    probe: probe ?? (port === 0 ? undefined : { kind: "port", host, port }),
    intervalMillis: flags.interval,
    timeoutMillis: flags.timeout,
    failures: flags.failures,
    ttlSeconds: Math.ceil(flags.ttl / 1_000),
    note: (sentence) => context.output.note(sentence),
  });
  const code = await supervise(context, flags, command, registration, described);
  if (code !== 0) throw new Failure(code, `The command ended with ${code}`);
}

/**
 * Fails if the user may not register. Temporary errors are ignored: an unavailable store must not
 * keep a service from starting.
 */
async function checkPermission(client: Client, key: string): Promise<void> {
  try {
    // The store checks the permissions of both branches, so a put that never runs tests the
    // permission to write.
    await client
      .txn()
      .if(compare.version(key, "<", 0))
      .then(op.put(key, ""))
      .commit({ deadlineMillis: 2_000 });
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    if (error.isTransient || error.code === "no-space" || error.code === "corrupt") return;
    throw new Failure("serverError", `Cannot register "${key}": ${error.message}`, error);
  }
}

/** Runs the program, forwards signals to it, and returns its exit code once it is deregistered. */
async function supervise(
  context: Context,
  flags: RunFlags,
  command: readonly string[],
  registration: Registration,
  { host, port }: DescribedInstance,
): Promise<number> {
  const { runtime } = await context.client();
  const calls = new Calls(runtime.clock.monotonicMillis());
  using watch = port === 0 ? undefined : new PortWatch(host, port, runtime.clock);
  const stop = new AbortController();
  const ended = new AbortController();
  let send: ((name: NodeJS.Signals) => void) | undefined;
  let received: NodeJS.Signals | undefined;
  let receivedMillis = Infinity;
  const pass = (name: NodeJS.Signals): void => send?.(name);
  const beginStop = (name: NodeJS.Signals): void => {
    if (stop.signal.aborted) return pass(name);
    const nowMillis = runtime.clock.monotonicMillis();
    if (name === "SIGINT" && nowMillis - receivedMillis > echoMillis) return stop.abort();
    if (received !== undefined) return;
    received = name;
    receivedMillis = nowMillis;
    void drain(runtime, {
      leave: () => registration.end(),
      calls,
      look: watch && (() => watch.look(calls)),
      stopMillis: stopMillisOf(context.environment),
      fixedMillis: flags.drain,
      signal: ended.signal,
    }).finally(() => stop.abort());
  };
  for (const name of stoppingSignals) process.on(name, beginStop);
  for (const name of passedSignals) process.on(name, pass);
  const ignoreAbort = onAbort(context.signal, () => beginStop("SIGTERM"));
  try {
    context.signal.throwIfAborted();
    const unaborted = { ...context, signal: new AbortController().signal };
    const signalName = (): NodeJS.Signals => received ?? "SIGTERM";
    const stopping = { signal: stop.signal, graceMillis: flags.grace, signalName };
    const code = await runChild(unaborted, command, {}, stopping, (own) => {
      send = own;
      registration.begin();
    });
    await registration.end(code);
    return code;
  } finally {
    ended.abort();
    await registration.end();
    await registration.close();
    ignoreAbort();
    for (const name of stoppingSignals) process.off(name, beginStop);
    for (const name of passedSignals) process.off(name, pass);
  }
}
