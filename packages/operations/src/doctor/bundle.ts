/**
 * What a bug report needs, without secrets or values.
 *
 * Texts that may quote either are taken out of the facts first, and the findings are made from what
 * is left: outputs of health checks, deleted keys, reasons of changes, and what aggregators hide
 * from anonymous callers. Programs show only the numbers and switches among their settings.
 */
import type { Client } from "@quorate/client";
import { redactStatus } from "@quorate/placement";
import { parseFields, redactUrls } from "@quorate/platform";
import { versionText } from "@quorate/program";
import { failureReason } from "../io/failure-reason.ts";
import { type RequestOptions, requestPath } from "../io/remote-calls.ts";
import { checkFacts } from "./diagnose.ts";
import { type DoctorOptions, type Facts, gatherFacts } from "./facts/gather.ts";
import type { Diagnosis } from "./finding.ts";

const hidden = "(hidden)";

/**
 * The labels of an aggregator's metrics whose values come from the program, and never from samples
 * or rules.
 */
const ownLabels = new Set(
  "cause kind le quantile replica shard_set source space state type url version window worker".split(
    " ",
  ),
);

/**
 * Examines a cluster as `diagnose` does.
 *
 * @returns The full diagnosis, and the bundle as JSON.
 * @throws Only the reason of `options.signal`.
 */
export async function collectBundle(
  client: Client,
  options: DoctorOptions = {},
): Promise<{ readonly diagnosis: Diagnosis; readonly bundle: string }> {
  const gathered = await gatherFacts(client, options);
  const facts = withoutValues(gathered);
  const { instances = [], routers = [] } = "error" in facts.aggregators ? {} : facts.aggregators;
  const withMetrics = async (program: { readonly url: string }): Promise<object> => ({
    ...program,
    metrics: samplesOf(await readPage(program.url, "metrics", options)).map(hideLabels),
  });
  const [members, aggregators] = await Promise.all([
    Promise.all(
      facts.cluster.members.map(async ({ metrics: status, ...member }) => {
        if (member.url === undefined) return member;
        const variables = parseFields(await readPage(member.url, "debug/vars", options));
        const metrics = samplesOf(await readPage(member.url, "metrics", options));
        return { ...member, status, settings: variables["quorate.settings"], metrics };
      }),
    ),
    Promise.all([...instances, ...routers].map(withMetrics)),
  ]);
  options.signal?.throwIfAborted();
  const bundle = {
    createdAt: new Date(facts.nowMillis).toISOString(),
    doctor: {
      version: versionText,
      nodeVersion: process.version,
      platform: `${process.platform} ${process.arch}`,
    },
    ...checkFacts(facts),
    members,
    agents: facts.agents,
    aggregators,
  };
  const json = JSON.stringify(
    bundle,
    (_key, value: unknown) => (typeof value === "string" ? withOriginsOnly(value) : value),
    2,
  );
  return { diagnosis: checkFacts(gathered), bundle: `${json}\n` };
}

function withoutValues(facts: Facts): Facts {
  const { catalog, aggregators, ruleChanges, readers } = facts;
  return {
    ...facts,
    deletions: facts.deletions.flatMap(({ range, ...rest }) => (range?.isBack ? [] : rest)),
    catalog:
      "error" in catalog
        ? catalog
        : {
            ...catalog,
            services: catalog.services.map((service) => ({
              ...service,
              failing: service.failing.map(({ id, node }) => ({ id, node, why: hidden })),
            })),
            invalidRows: catalog.invalidRows.map(() => ({ key: hidden, problem: hidden })),
          },
    aggregators:
      "error" in aggregators
        ? aggregators
        : {
            ...aggregators,
            instances: aggregators.instances.map(({ status, ...instance }) => ({
              ...instance,
              ...(status && { status: redactStatus(status, hidden) }),
            })),
          },
    ruleChanges:
      "error" in ruleChanges ? ruleChanges : ruleChanges.map((each) => ({ ...each, reason: "" })),
    ...(readers !== undefined &&
      !("error" in readers) && {
        readers: {
          sources: readers.sources.map((each) => ({ ...each, name: hidden, problems: [] })),
          conflicts: readers.conflicts.map((each) => ({ ...each, readers: [], alerts: [] })),
          thinned: readers.thinned.map(() => hidden),
          unchecked: readers.unchecked.map(() => hidden),
        },
      }),
  };
}

/** A page of a program, or why it cannot be read. */
async function readPage(url: string, path: string, options: RequestOptions): Promise<string> {
  try {
    const { status, body } = await requestPath(url, path, options);
    return status === 200 ? body : `It responds with ${status}`;
  } catch (error) {
    return failureReason(error);
  }
}

function samplesOf(page: string): readonly string[] {
  return page.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
}

function hideLabels(sample: string): string {
  return sample.replace(/(\w+)="(?:[^"\\]|\\.)*"/g, (pair, name: string) =>
    ownLabels.has(name) ? pair : `${name}="${hidden}"`,
  );
}

/** Some receivers have a token or a tenant in the path of their URL. */
function withOriginsOnly(text: string): string {
  return redactUrls(text).replace(/(https?:\/\/[^\s"/?#]*)[/?#][^\s"]*/gi, "$1");
}
