/** Checks some rules after a second. Each has a dashboard, a recording rule and an alert. */
import { parseRules } from "@quorate/rules";
import { checkRules } from "../../packages/operations/src/advice/conflicts.ts";
import { findExpressions } from "../../packages/rule-tools/src/expressions/find-expressions.ts";

const names = Array.from({ length: Number(process.argv[2]) }, (_, at) => `step${at}_orders`);
const rules = names.map((name) => ({ match: `${name}_total`, without: ["pod"], interval: "1m" }));
const [document = {}] = parseRules(JSON.stringify({ rules }));
const files = names.flatMap((name) => {
  const queries = [
    `sum by (pod) (rate(${name}_total[5m]))`,
    `sum(rate({__name__=~"${name}_.+"}[5m]))`,
  ];
  const recorded = { record: `job:${name}`, expr: `sum by (job) (rate(${name}_total[10m]))` };
  return [
    { title: name, panels: queries.map((expr) => ({ title: name, targets: [{ expr }] })) },
    { groups: [{ name, rules: [recorded, { alert: name, expr: `job:${name} > 5` }] }] },
  ].map((file) => JSON.stringify(file));
});

setTimeout(() => {
  const expressions = files.flatMap((text, at) => findExpressions(`${at}.json`, text));
  const { conflicts } = checkRules(new Map([["default", document]]), expressions);
  console.error(`${conflicts.length} conflicts`);
}, 1_000);
console.error("loaded");
