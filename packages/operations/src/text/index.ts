export { counted } from "./counted.ts";
export { formatInstant, instantForms, parseInstant } from "./instant.ts";
export { sizeText } from "./size.ts";
export { oneLine, shellWord } from "./untrusted.ts";
