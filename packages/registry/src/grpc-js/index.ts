export { registerResolver, type ResolverOptions } from "./resolver.ts";
