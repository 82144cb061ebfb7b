/**
 * What the catalog shows of an HTTP check with secrets. Whoever may call a service may read its
 * rows, so they have a _concealed_ probe in its place:
 *
 * ```json
 * { "kind": "external", "details": { "QuorateHTTP": "<URL without secrets>", "QuorateSealed": "…" } }
 * ```
 *
 * Programs of 0.6.0 keep these details when they change the row, and their agents do not run the
 * check without its secrets.
 */
import { redactUrl } from "@quorate/platform";
import type { CheckDefinition, Probe } from "../definitions.ts";

export type HttpProbe = Extract<Probe, { kind: "http" }>;

/** What a row says of an HTTP probe with secrets. */
export interface ConcealedProbe {
  readonly kind: "concealed";
  /** The URL as it may be shown. */
  readonly url: string;
  /** The whole probe, encrypted by `CheckKeys`; empty if only a data directory has it. */
  readonly sealed: string;
}

/** Headers that describe a request, and never say who sends it. */
const plainHeader = /^(accept|content-type|host|user-agent)$/i;

/**
 * Whether a probe has a body, a user or a query in its URL, or any but the plainest headers. No
 * name tells which of them is a password, so all count as one.
 */
export function hasSecrets(probe: Probe): boolean {
  if (probe.kind !== "http") return false;
  const { body, url, headers } = probe;
  const hasOwnHeader = Object.keys(headers).some((name) => !plainHeader.test(name));
  return body !== "" || hasOwnHeader || /\?|^[^/]*\/\/[^/]*@/.test(url);
}

/** The probe to store in place of one with secrets. */
export function conceal({ url }: HttpProbe, sealed: string): Probe {
  return { kind: "external", details: { QuorateHTTP: redactUrl(url), QuorateSealed: sealed } };
}

/** What a concealed probe says; undefined for any other. */
export function concealedOf(probe: Probe): ConcealedProbe | undefined {
  if (probe.kind !== "external") return undefined;
  const { QuorateHTTP: url, QuorateSealed: sealed } = probe.details ?? {};
  if (typeof url !== "string" || typeof sealed !== "string") return undefined;
  return { kind: "concealed", url, sealed };
}

/** The row of an instance or a node, for an agent that keeps the secrets in its data directory. */
export function withoutSecrets<Row extends { readonly checks: readonly CheckDefinition[] }>(
  row: Row,
): Row {
  const checks = row.checks.map((check) => {
    const { probe } = check;
    if (probe.kind !== "http" || !hasSecrets(probe)) return check;
    return { ...check, probe: conceal(probe, "") };
  });
  return { ...row, checks };
}

/**
 * The `Definition` of a check that no agent runs, as the catalog may show it: without headers, a
 * body, and the secrets of its URL.
 */
export function publicDetailsOf(
  details: Readonly<Record<string, unknown>>,
): Readonly<Record<string, unknown>> {
  const shown = Object.entries(details)
    .filter(([name]) => !/^(header|body|quorate.*)$/i.test(name))
    .map(([name, value]) => {
      const isUrl = /^http$/i.test(name) && typeof value === "string";
      return [name, isUrl ? redactUrl(value) : value];
    });
  return Object.fromEntries(shown);
}
