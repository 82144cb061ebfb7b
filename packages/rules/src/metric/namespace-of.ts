import { valueOf } from "../filter/tag-filter.ts";
import { defaultNamespace, type Metric } from "./metric.ts";

/**
 * The namespace whose rules a metric obeys.
 *
 * An id of M3 names it in the tag `namespace`. A series of Prometheus does so in
 * `__m3_namespace__`; its own tag `namespace`, often that of Kubernetes, counts only if there are
 * rules of that name.
 *
 * @param hasRules - Whether there is such a namespace.
 */
export function namespaceOf(
  { scheme, tags }: Metric,
  hasRules: (namespace: string) => boolean,
): string {
  const named = valueOf(tags, scheme.namespaceTag);
  if (named !== undefined) return named;
  const other = scheme.kind === "prometheus" ? valueOf(tags, "namespace") : undefined;
  return other !== undefined && hasRules(other) ? other : defaultNamespace;
}
