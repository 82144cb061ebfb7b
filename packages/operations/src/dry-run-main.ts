/**
 * The child process that computes one dry run of the HTTP API. `api/dry-runner.ts` starts and ends
 * it.
 */
import { HttpError } from "@quorate/http";
import { decodeText, messageOf } from "@quorate/platform";
import { parse as parseYaml } from "yaml";
import { aggregatorSettings } from "./advice/aggregator-settings.ts";
import { dryRun, type DryRunResult } from "./advice/dry-run.ts";
import { parseExpressions } from "./advice/read-expressions.ts";
import { type DryRunJob, dryRunLimits, type DryRunReply } from "./api/dry-runner.ts";
import { bodyOf, toHttpError } from "./api/errors.ts";
import { checkRequest, dryRunBody } from "./api/schemas.ts";
import { parseNamespaceRules } from "./rules/rule-file.ts";
import { textSource } from "./series/read-series.ts";

process.on("message", (job: DryRunJob) => {
  void replyTo(job).then((reply) => process.send?.(reply));
});

async function replyTo(job: DryRunJob): Promise<DryRunReply> {
  try {
    return { result: await run(job) };
  } catch (error) {
    const expected = toHttpError(error);
    if (expected === undefined)
      return { crash: error instanceof Error ? String(error.stack) : String(error) };
    return { status: expected.status, error: bodyOf(expected) };
  }
}

async function run(job: DryRunJob): Promise<DryRunResult> {
  const body = checkRequest(dryRunBody, parseBody(job.body), "body");
  const { rules, series, expressions, prune = false } = body;
  const text = typeof rules === "string" ? rules : JSON.stringify(rules);
  const own = job.settings && (job.settings.passesOriginals ? "send" : "drop");
  const settings = await aggregatorSettings({
    originals: body.originals ?? own,
    latenessMillis: toMillis(body.latenessSeconds) ?? job.settings?.latenessMillis,
  });
  return await dryRun({
    ...job,
    files: [parseNamespaceRules(job.namespace, text)],
    prune,
    settings: { ...settings, storagePolicies: job.settings?.storagePolicies },
    // Only the body is a source: a caller cannot make the server open a URL or a file.
    sources: {
      texts: [textSource("series", typeof series === "string" ? series : series.join("\n"))],
    },
    expressions: expressions && (await parseExpressions(expressions)),
    scrapeIntervalMillis: toMillis(body.scrapeIntervalSeconds),
    queryOffsetMillis: toMillis(body.queryOffsetSeconds),
    maxIds: dryRunLimits.ids,
  });
}

function toMillis(seconds: number | undefined): number | undefined {
  return seconds === undefined ? undefined : seconds * 1_000;
}

function parseBody(bytes: Uint8Array): unknown {
  const decoded = decodeText(bytes);
  if ("wrongLine" in decoded)
    throw new HttpError(400, `Line ${decoded.wrongLine} of the body is not UTF-8`);
  try {
    return JSON.parse(decoded.text);
  } catch {
    // JSON is YAML too, but parses far faster, so it is tried first.
  }
  try {
    return parseYaml(decoded.text);
  } catch (error) {
    throw new HttpError(
      400,
      `The body is neither JSON nor YAML: ${messageOf(error).slice(0, 500)}`,
    );
  }
}
