import { memberCatalogue } from "@quorate/telemetry";
import {
  agentCatalogue,
  instanceCatalogue,
} from "../../../../packages/agent/src/agent-catalogue.ts";
import { aggregatorCatalogue } from "../../../../packages/aggregator/src/aggregator-metrics.ts";
import { routerCatalogue } from "../../../../packages/aggregator/src/router-metrics.ts";
import { appCatalogue } from "../../../../packages/app/src/metrics.ts";
import { exporterCatalogue } from "../../../../packages/exporter/src/standalone/exporter-catalogue.ts";
import type { Catalogue } from "../../../../packages/telemetry/src/catalogue/definition.ts";
import { code, linkTo, page, prose, table } from "./markdown.ts";

const libraryCatalogue: Catalogue = Object.fromEntries(
  Object.entries(appCatalogue).map(([name, { help, labelNames }]) => [
    name,
    {
      help,
      type: name.endsWith("_total") ? "counter" : "gauge",
      labels: Object.fromEntries(labelNames.map((label) => [label, "text"] as const)),
    },
  ]),
);

const sections: readonly (readonly [heading: string, where: string, Catalogue])[] = [
  ["Members", "At `/metrics` of the client URLs and of `--listen-metrics-urls`.", memberCatalogue],
  ["Agents", "At the agent's `/metrics`.", agentCatalogue],
  ["Service instances", "At the agent's `/metrics/instances`.", instanceCatalogue],
  ["Aggregators", "At the aggregator's `/metrics`.", aggregatorCatalogue],
  ["Routers", "At the router's `/metrics`.", routerCatalogue],
  ["The exporter", "At `/metrics` of `quorate-exporter`.", exporterCatalogue],
  [
    "The library",
    "In the registry of an application that uses [`join`](../node.md).",
    libraryCatalogue,
  ],
];

function describe(catalogue: Catalogue): readonly string[] {
  const metrics = Object.entries(catalogue).toSorted(([one], [other]) => (one < other ? -1 : 1));
  const zeros = metrics.filter(([, { isAlwaysZero }]) => isAlwaysZero).map(([name]) => code(name));
  const rows = metrics
    .filter(([, { isAlwaysZero }]) => !isAlwaysZero)
    .map(([name, { type, labels = {}, help }]) => {
      const described = Object.entries(labels).map(([label, values]) =>
        values === "text" ? code(label) : `${code(label)} (${prose(values.join(", "))})`,
      );
      return [code(name), type, described.join(", "), prose(help)];
    });
  return [
    table(["metric", "type", "labels", "meaning"], rows),
    zeros.length === 0
      ? ""
      : `These are always 0, and exist because dashboards for etcd expect them: ${zeros.join(", ")}.`,
  ];
}

/** The metrics of all programs and of the library. */
export function metricsPage(): string {
  return page(
    "Metrics",
    "The metrics that Quorate's programs report about themselves. The [alerts](alerts.md) and the [dashboard](../../dashboard.json) read them.",
    sections.map(([heading]) => `- ${linkTo(heading)}`).join("\n"),
    ...sections.flatMap(([heading, where, catalogue]) => [
      `## ${heading}`,
      where,
      ...describe(catalogue),
    ]),
  );
}
