/**
 * What an operator types: the commands of deploy/manual/kubernetes.md, and those that the doctor
 * prints.
 */
import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import type { Diagnosis } from "@quorate/operations";
import { timeOf } from "../../integration/compatibility/scrapes.ts";
import { ChildProgram } from "../../support/child-program.ts";
import { eventually, run, write } from "./node.ts";

/** The way to install: by Helm, or as Argo CD does, which renders without a look at the cluster. */
export type Way = "helm" | "rendered";

/**
 * The machine may be busy. An aggregator that takes over may repeat its last samples, which the
 * receiver rejects; the witness of metrics finds any that it lacks.
 */
const expectedFindings = new Set(["disk-slow", "results-rejected"]);

interface Pod {
  readonly metadata: { readonly name: string; readonly uid: string };
  readonly status: { readonly phase: string };
}

/** Looks after the release `quorate` in one namespace. */
export class Operator {
  readonly namespace: string;
  readonly #way: Way;
  /** The pod in which quoratectl acts as root. */
  readonly admin: string;
  readonly #members: string;

  /** @param members - The name of the members, if they are those of a dependency. */
  constructor(way: Way, namespace: string = way, members = "quorate") {
    this.#members = members;
    this.admin = `deploy/${members}-admin`;
    this.#way = way;
    this.namespace = namespace;
  }

  /** Adds to the record of what was typed and seen. */
  log(text: string): void {
    appendFileSync(`/var/log/operator-${this.namespace}.log`, `${timeOf(Date.now())} ${text}\n`);
  }

  /** @param line - Words that have no spaces. */
  kubectl(line: string, input?: string): Promise<string> {
    return this.#run(`kubectl -n ${this.namespace} ${line}`, input);
  }

  quoratectl(line: string, input?: string): Promise<string> {
    return this.kubectl(`exec -i ${this.admin} -- quoratectl ${line}`, input);
  }

  async secret(name: string): Promise<Readonly<Record<string, string>>> {
    const output = await run(["kubectl", "-n", this.namespace, "get", "secret", name, "-o=json"]);
    const entries = Object.entries<string>(JSON.parse(output).data);
    return Object.fromEntries(entries.map(([key, value]) => [key, atob(value)]));
  }

  async pods(workload: string): Promise<readonly Pod[]> {
    const selector = `--selector=app.kubernetes.io/name=${workload}`;
    const output = await run(["kubectl", "-n", this.namespace, "get", "pods", selector, "-o=json"]);
    return JSON.parse(output).items;
  }

  async install(chart: string, values: object): Promise<void> {
    await this.kubectl(`create namespace ${this.namespace}`);
    await this.kubectl(
      `label namespace ${this.namespace} pod-security.kubernetes.io/enforce=restricted`,
    );
    if (this.#way === "helm") await this.#helm("install", chart, values);
    else await this.#apply(chart, values);
    await this.awaitPods();
  }

  /** @param values - Those of the release, with the changes. */
  async upgrade(chart: string, values: object): Promise<void> {
    if (this.#way === "helm") await this.#helm("upgrade", chart, values, "--reuse-values");
    else {
      await this.#apply(chart, values);
      const generations = "get statefulsets,daemonsets,deployments -o=jsonpath={..generation}";
      const before = await this.kubectl(generations);
      await this.#apply(chart, values);
      assert.equal(await this.kubectl(generations), before, "the second apply has changed pods");
    }
  }

  /** Waits until the pods are up to date and ready, and all jobs complete. */
  async awaitPods(workloads = "statefulsets,daemonsets,deployments"): Promise<void> {
    await this.kubectl(`rollout status ${workloads} --timeout=280s`);
    await this.kubectl("wait --for=condition=complete jobs --all --timeout=120s");
  }

  /** Evicts each pod as soon as its disruption budget allows, as a drain does. */
  async evict(workload: string): Promise<void> {
    const pods = await this.pods(workload);
    for (const { name } of pods.map(({ metadata }) => metadata)) {
      const eviction = { apiVersion: "policy/v1", kind: "Eviction", metadata: { name } };
      const path = `/api/v1/namespaces/${this.namespace}/pods/${name}/eviction`;
      await eventually(120, `the eviction of ${name}`, () =>
        this.kubectl(`create --raw=${path} --filename=-`, JSON.stringify(eviction)),
      );
    }
    await this.#awaitSuccessors(workload, pods);
  }

  /** Deletes the pods and volumes of these members at once, and waits until they run again. */
  async lose(volumes: readonly string[], numbers: readonly number[]): Promise<void> {
    const names = numbers.map((number) => `${this.#members}-${number}`);
    const pods = (await this.pods(this.#members)).filter((pod) =>
      names.includes(pod.metadata.name),
    );
    const claims = volumes.flatMap((volume) => names.map((name) => `${volume}-${name}`));
    await this.kubectl(`delete pvc ${claims.join(" ")} --wait=false`);
    // kubectl 1.34 can mistake a successor for the deleted pod, and wait for ever
    // (kubernetes#135562).
    await this.kubectl(`delete pod ${names.join(" ")} --grace-period=1 --wait=false`);
    await this.#awaitSuccessors(this.#members, pods);
  }

  async removeMember(name: string): Promise<void> {
    const list = await this.quoratectl("member list");
    const [id] = RegExp(`^\\w+(?=, started, ${name},)`, "m").exec(list) ?? [];
    await eventually(30, `the removal of ${name}`, () => this.quoratectl(`member remove ${id}`));
  }

  /** Waits until the doctor finds no problem but the expected ones. */
  async awaitHealth(): Promise<void> {
    await eventually(90, "the doctor to find no problem", async () => {
      const { findings } = JSON.parse(await this.doctor("--output=json")) as Diagnosis;
      const problems = findings.filter(({ severity, code }) => {
        return severity !== "notice" && !expectedFindings.has(code);
      });
      assert.ok(problems.length === 0, JSON.stringify(problems));
    });
  }

  /**
   * Types the doctor's commands for a recovery on a terminal, and confirms its plan.
   *
   * @param backup - The operator's own copy, if that is to be restored.
   * @param read - Gets the plan before it is confirmed.
   */
  async recover(backup: string | undefined, read: (plan: string) => void): Promise<void> {
    const pattern = backup === undefined ? /quoratectl recover$/ : /FILE|recover --backup/;
    const commands = await eventually(60, `the doctor to advise ${pattern}`, async () => {
      const printed = (await this.doctor()).match(/(?<=^ *\$ ).*/gm) ?? [];
      const chosen = new Set(printed.filter((command) => pattern.test(command)));
      assert.ok(chosen.size > 0, `it advises ${printed.join("; ")}`);
      return chosen;
    });
    for (const command of commands) {
      const words = ["-qec", command.replace("FILE", backup ?? ""), "/dev/null"];
      await using terminal = new ChildProgram("script", words, { timeoutMillis: 120_000 });
      if (command.includes("quoratectl recover")) {
        read(await terminal.output(/\[y\/N\]/));
        terminal.write("y\n");
      }
      const { code, stdout } = await terminal.end();
      this.log(`$ ${command}\n${stdout}`);
      assert.ok(code === 0, `${command} ended with ${code}:\n${stdout}`);
    }
  }

  /** Saves a backup outside the cluster, and returns its path. */
  async saveBackup(): Promise<string> {
    const path = write(`${this.namespace}.db`, "");
    await this.quoratectl("snapshot save /tmp/backup.db");
    const copy = `kubectl -n ${this.namespace} exec ${this.admin} -- cat /tmp/backup.db >${path}`;
    await run(["sh", "-c", copy]);
    return path;
  }

  async doctor(...flags: readonly string[]): Promise<string> {
    const words = [
      "-n",
      this.namespace,
      "exec",
      this.admin,
      "--",
      "quoratectl",
      "doctor",
      ...flags,
    ];
    const { stdout, stderr } = await ChildProgram.run("kubectl", words, { timeoutMillis: 60_000 });
    this.log(`$ quoratectl doctor\n${stdout}${stderr}`);
    return stdout;
  }

  async #awaitSuccessors(workload: string, gone: readonly Pod[]): Promise<void> {
    const uids = new Set(gone.map(({ metadata }) => metadata.uid));
    const wanted = workload === this.#members ? 3 : gone.length;
    await eventually(120, `new pods of ${workload}`, async () => {
      const running = (await this.pods(workload)).filter(({ metadata, status }) => {
        return !uids.has(metadata.uid) && status.phase === "Running";
      });
      assert.equal(running.length, wanted);
    });
  }

  async #apply(chart: string, values: object): Promise<void> {
    const ofSecrets = "--dry-run=server --take-ownership --show-only=templates/secrets.yaml";
    for (const flags of [ofSecrets, "--set=security.createSecrets=false"])
      await this.kubectl("apply --filename=-", await this.#helm("template", chart, values, flags));
  }

  #helm(verb: string, chart: string, values: object, flags = ""): Promise<string> {
    const words = `-n ${this.namespace} --values=- ${flags}`.trim().split(" ");
    this.log(`$ helm ${verb} quorate ${chart} ${words.join(" ")}`);
    return run(["helm", verb, "quorate", chart, ...words], JSON.stringify(values));
  }

  async #run(line: string, input?: string): Promise<string> {
    const output = await run(line.split(" "), input);
    this.log(`$ ${line}\n${output}`);
    return output;
  }
}
