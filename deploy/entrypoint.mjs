// The image's entry point. It becomes the member whose command it is given, and adds a retention of
// one hour, without which the store would fill up. A member refuses a setting that it gets twice, so
// neither a flag nor a variable of the image could be that default.
const [program = "", ...words] = process.argv.slice(2);

/** Matches the flags and variables by which a user decides about compaction. */
const ownChoice = /^(--?|ETCD_|QUORATE_)(auto.compaction.(retention|mode)|config.file)(=|$)/i;

// An empty variable counts as not set, but the member would refuse it beside the default.
const variables = Object.entries(process.env).filter(
  ([name, value]) => value !== "" || !ownChoice.test(name),
);
const names = variables.map(([name]) => name);
if (![...words, ...names].some((each) => ownChoice.test(each)))
  variables.push(["QUORATE_AUTO_COMPACTION_RETENTION", "1h"]);

process.execve?.(program, [program, ...words], Object.fromEntries(variables));
