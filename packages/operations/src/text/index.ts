export { counted } from "./counted.ts";
export { formatInstant, instantForms, parseInstant } from "./instant.ts";
