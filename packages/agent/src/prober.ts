import { messageOf } from "@quorate/platform";
import type { Environment } from "@quorate/program";
import {
  type ActiveProbe,
  type AgentProbe,
  type AllowedTargets,
  catalogParts,
  type CheckDefinition,
  concealedOf,
  type ConcealedProbe,
  type LocalNode,
  nodeItself,
  type ProbeResult,
  runProbe,
  runScript,
  worstOf,
} from "@quorate/registry";

/** A script check as a service file declares it. Its command is never stored. */
export interface Script {
  readonly definition: CheckDefinition;
  readonly args: readonly string[];
}

/** The script checks of the agent's own files. */
export interface Scripts {
  readonly byCheckId: ReadonlyMap<string, Script>;
  /** False while there is a file whose content is not known. */
  readonly isComplete: boolean;
}

/** What a {@link Prober} may call and run. */
export interface ProberOptions {
  readonly targets: AllowedTargets;
  readonly scripts: () => Scripts;
  /** The variables of the agent, which scripts inherit. */
  readonly environment: Environment;
}

const runningScriptsMax = 64;

/** What the agent does for a check. */
export type RunProbe = ActiveProbe | AgentProbe | ConcealedProbe;

/** The probe of a check; undefined if its results come from elsewhere. */
export function probeOf({ probe }: CheckDefinition): RunProbe | undefined {
  if (probe.kind === "external") return probe.runs ?? concealedOf(probe);
  return probe.kind === "ttl" ? undefined : probe;
}

/** Makes one probe of any kind of check. */
export class Prober {
  readonly #local: LocalNode;
  readonly #targets: AllowedTargets;
  readonly #scripts: () => Scripts;
  readonly #environment: Environment;
  #runningScripts = 0;

  constructor(local: LocalNode, { targets, scripts, environment }: ProberOptions) {
    this.#local = local;
    this.#targets = targets;
    this.#scripts = scripts;
    // The agent's settings may hold its password, and the socket is for its messages to systemd.
    this.#environment = Object.fromEntries(
      Object.entries(environment).filter(([name]) => !/^(QUORATE_|NOTIFY_SOCKET$)/.test(name)),
    );
  }

  /** The definition to go by. A row in the store does not even decide how often a script runs. */
  trusted(stored: CheckDefinition): CheckDefinition {
    if (probeOf(stored)?.kind !== "script") return stored;
    return this.#scripts().byCheckId.get(stored.id)?.definition ?? stored;
  }

  /** Runs one probe of a check. It never rejects. */
  async probe(checkId: string, probe: RunProbe, deadline: AbortSignal): Promise<ProbeResult> {
    if (probe.kind === "script") return this.#runScript(checkId, deadline);
    if (probe.kind === "concealed") return this.#runConcealed(checkId, probe, deadline);
    if (probe.kind === "alias")
      try {
        const { catalog, name } = this.#local;
        const parts = [probe.node || name].filter((node) => node !== name).map(catalogParts.node);
        return await catalog.read(parts, () => this.#followAlias(checkId, probe));
      } catch (error) {
        return { status: "critical", output: messageOf(error), isOwnTrouble: true };
      }
    return runProbe(probe, this.#targets, deadline);
  }

  async #runConcealed(
    checkId: string,
    { url, sealed }: ConcealedProbe,
    deadline: AbortSignal,
  ): Promise<ProbeResult> {
    const { writer, name } = this.#local;
    try {
      const probe = await writer.checkKeys.open(name, checkId, sealed);
      if (probe !== undefined) return await runProbe(probe, this.#targets, deadline);
    } catch (error) {
      return { status: "critical", output: messageOf(error), isOwnTrouble: true };
    }
    const output = `HTTP ${url}: this agent lacks the secrets of the check; register it again`;
    return { status: "critical", output };
  }

  async #runScript(checkId: string, deadline: AbortSignal): Promise<ProbeResult> {
    const { byCheckId, isComplete } = this.#scripts();
    const script = byCheckId.get(checkId);
    if (script === undefined) {
      const output = "No service file of the agent has this script check";
      return { status: "critical", output, isOwnTrouble: !isComplete };
    }
    if (this.#runningScripts === runningScriptsMax) {
      const output = `${runningScriptsMax} other scripts are running`;
      return { status: "critical", output, isOwnTrouble: true };
    }
    this.#runningScripts += 1;
    const result = await runScript(script.args, this.#environment, deadline);
    this.#runningScripts -= 1;
    return result;
  }

  /** The output names no check: who may read the alias need not be allowed to read its target. */
  #followAlias(
    checkId: string,
    { node: given, serviceId }: Extract<AgentProbe, { kind: "alias" }>,
  ): ProbeResult {
    const { catalog, own, name } = this.#local;
    if (catalog.ageMillis === Infinity)
      return { status: "critical", output: "The catalog is not read yet", isOwnTrouble: true };
    const isOwn = given === "" || given === name;
    const node = isOwn ? own.node() : catalog.node(given);
    const instance = isOwn ? own.instance(serviceId) : catalog.instancesOf(given).get(serviceId);
    const what = `${serviceId && `instance "${serviceId}" of `}node "${given || name}"`;
    if (node === undefined || (serviceId !== nodeItself && instance === undefined))
      return { status: "critical", output: `Alias of ${what}: it is not registered` };
    const checks = [...node.checks, ...(instance?.checks ?? [])];
    const status = worstOf(checks.filter(({ id }) => !isOwn || id !== checkId));
    return { status, output: `Alias of ${what}: ${status}` };
  }
}
