export { statusOfRuleError } from "./errors.ts";
