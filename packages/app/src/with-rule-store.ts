// The library quorate/client: all of quorate-client, and what a program needs to change rules.
export * from "./index.ts";
export { RuleStore } from "@quorate/rule-store";
export { parseRules, planChanges } from "@quorate/rules";
