export { statusOfRuleError } from "./errors.ts";
export { aggregationRuleRoutes } from "./routes.ts";
export { checkM3Change } from "./m3-check.ts";
