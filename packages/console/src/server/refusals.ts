/** Words each refusal of the API for the console's user: its cause, and the way on. */
import { EtcdError, ServerError, TransportError } from "@quorate/client";
import { HttpError } from "@quorate/http";
import { failureReason, statusOfRuleError } from "@quorate/operations";
import { codeOf, messageOf } from "@quorate/platform";
import { CatalogError } from "@quorate/registry";
import type { z } from "zod";

/** What a request does, as far as its permission depends on that. */
export interface Attempt {
  readonly path: string;
  readonly isChange: boolean;
  /** The key of the page "Keys" that the request names. */
  readonly key?: unknown;
}

/** The refusals of the store that a form can cause, by their code. */
const storeRefusals: Readonly<Record<string, string>> = {
  "user-exists": "A user of this name exists. Choose another name, or change that user.",
  "role-exists": "A role of this name exists. Choose another name, or change that role.",
  "user-not-found": "This user no longer exists. Add it again if you need it.",
  "role-not-found": "This role no longer exists. Add it again if you need it.",
  "no-space": "The store is full, and takes no writes. The page Overview says how to make room.",
  "request-too-large":
    "This is more than the store takes in one request. Make it smaller, or raise --max-request-bytes.",
};

/** Does the work of a request. @throws {@link HttpError} 403 with the permission that it lacks. */
export async function namingPermission<Result>(
  attempt: Attempt,
  work: () => Promise<Result>,
): Promise<Result> {
  try {
    return await work();
  } catch (error) {
    if (codeOf(error) !== "permission-denied") throw error;
    throw new HttpError(
      403,
      `The store denies this user the permission ${permissionFor(attempt)}. ` +
        "A user with the role root can grant it on the page Access.",
    );
  }
}

function permissionFor({ path, isChange, key }: Attempt): string {
  const verb = isChange ? "to read and write" : "to read";
  const [, area] = path.split("/");
  switch (area) {
    case "key":
      return `${verb} the key ${String(key)}`;
    case "rules":
      return `${verb} _kv/ and quorate-aggregator/`;
    case "aggregators":
    case "routers":
      return `${verb} quorate-aggregator/`;
    case "services":
    case "service":
    case "nodes":
    case "node":
    case "maintenance":
    case "weights":
      return `${verb} /quorate/catalog/ and /quorate/history/`;
    case "users":
    case "tokens":
    case "backup":
      return "for this, which needs the role root";
    default:
      return `${verb} the keys that this page shows`;
  }
}

/** Checks the body of a request. @throws {@link HttpError} 400 with a sentence for each mistake. */
export function parseBody<Body>(schema: z.ZodType<Body>, value: unknown): Body {
  const result = schema.safeParse(value, { error: sentenceOf });
  if (result.success) return result.data;
  const sentences = result.error.issues.slice(0, 10).map(({ message }) => message);
  throw new HttpError(400, sentences.join("\n"));
}

function sentenceOf(issue: z.core.$ZodRawIssue): string {
  const name = issue.path?.findLast((part) => typeof part === "string");
  const field = name === undefined ? "The request" : `The field "${name}"`;
  switch (issue.code) {
    case "too_small":
      return issue.origin === "string" || issue.origin === "array"
        ? `${field} is empty. Fill it in.`
        : `${field} is too small. Enter at least ${issue.minimum}.`;
    case "too_big": {
      const unit = { string: " characters", array: " items" }[String(issue.origin)] ?? "";
      return `${field} is too large. Enter at most ${issue.maximum}${unit}.`;
    }
    case "invalid_type":
      return `${field} must be ${issue.expected === "int" ? "a whole number" : `of the type ${issue.expected}`}.`;
    default:
      return `${field} has a value that the console does not know. Reload the page, and try again.`;
  }
}

/** The response to an error of the store or of an operation; undefined for an unexpected one. */
export function describe(error: unknown): HttpError | undefined {
  if (error instanceof CatalogError) return new HttpError(409, error.message);
  const status = statusOfRuleError(error);
  if (status !== undefined) return new HttpError(status, messageOf(error));
  if (!(error instanceof EtcdError)) return undefined;
  const reason = failureReason(error).replace(/^etcdserver: /, "");
  const isAway = error instanceof TransportError || /leader|timeout/.test(error.code);
  if (isAway)
    return new HttpError(503, `The store does not respond (${reason}). See the page Cluster.`);
  const sentence = storeRefusals[error.code] ?? `The store refuses this: ${reason}`;
  return new HttpError(error instanceof ServerError ? 409 : 400, sentence);
}
