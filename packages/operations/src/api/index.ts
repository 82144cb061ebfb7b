export { statusOfRuleError } from "./errors.ts";
export { aggregationRuleRoutes } from "./routes.ts";
