/** How long after its end a window waits for samples, unless `--lateness` or its rule says. */
export const defaultLatenessMillis = 15_000;
