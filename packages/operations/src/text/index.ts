export { counted } from "./counted.ts";
export { expressionSource } from "./expression-source.ts";
export { formatInstant, instantForms, parseInstant } from "./instant.ts";
export { firstOf, listed } from "./listed.ts";
export { sizeText } from "./size.ts";
export { oneLine, shellWord } from "./untrusted.ts";
