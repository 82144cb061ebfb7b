import assert from "node:assert/strict";
import { parse } from "yaml";
import { code, page, prose, read, table } from "./markdown.ts";

interface Rule {
  readonly alert?: string;
  readonly for?: string;
  readonly labels: { readonly severity: string };
  readonly annotations: { readonly summary: string; readonly description: string };
}

/** An annotation, with `INSTANCE` for `{{ $labels.instance }}` and `N` for the value. */
function plain(annotation: string): string {
  const named = annotation
    .replaceAll(/\{\{ with \$labels\.(\w+) \}\}(.*?)\{\{ \. \}\}/g, "$2{{ $$labels.$1 }}")
    .replaceAll(/\{\{ if eq (\S+) ("\w+") \}\}/g, "If {{ $1 }} is $2: ")
    .replaceAll("{{ else }}", " Otherwise: ")
    .replaceAll("{{ end }}", "")
    .replaceAll(/\{\{ *\$labels\.(\w+) *\}\}/g, (_, label: string) => label.toUpperCase())
    .replaceAll(/\{\{[^}]*\$value[^}]*\}\}/g, "N");
  assert.doesNotMatch(named, /\{\{/, "The reference cannot show this template");
  return prose(named);
}

/** The alerts of `deploy/alerts.yaml`. */
export function alertsPage(): string {
  const { groups } = parse(read("deploy/alerts.yaml")) as { groups: { rules: Rule[] }[] };
  const rows = groups
    .flatMap(({ rules }) => rules)
    .flatMap(({ alert, for: wait = "", labels, annotations }) => {
      if (alert === undefined) return [];
      const { summary, description } = annotations;
      return [[code(alert), labels.severity, wait, plain(summary), plain(description)]];
    });
  return page(
    "Alerts",
    "[alerts.yaml](../../alerts.yaml) has these alerts for Prometheus, with their expressions. " +
      "A word in capitals, such as INSTANCE, stands for that label of the alert, and N for its value. " +
      "When one fires, run [`quoratectl doctor`](doctor.md), and see the [runbook](../runbook.md).",
    table(["alert", "severity", "fires after", "what has happened", "effect and remedy"], rows),
  );
}
