import * as fc from "fast-check";

// With a seed in the environment, properties are tried on the same values each time.
const seed = Number(process.env["QUORATE_FUZZ_SEED"]);
if (seed > 0) fc.configureGlobal({ seed });

export { fc };
