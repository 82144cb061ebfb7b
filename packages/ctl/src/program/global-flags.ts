import {
  CommandLineError,
  configFile,
  duration,
  type Environment,
  parsed,
  readVariables,
  type Settings,
  type Source,
  storeSettings,
  text,
  toValues,
} from "@quorate/program";
import type { OutputFormat } from "./output.ts";

/** Values of the flags that every command understands; absent ones are undefined. */
export interface GlobalValues {
  readonly endpoints: readonly string[];
  /**
   * `simple` and `fields` are etcdctl's formats. For commands that etcdctl lacks, `simple` means
   * `table`.
   */
  readonly output: OutputFormat | "simple" | "fields" | undefined;
  readonly user: string | undefined;
  readonly password: string | undefined;
  readonly "password-file": string | undefined;
  readonly cacert: string | undefined;
  readonly cert: string | undefined;
  readonly key: string | undefined;
  /** Both timeouts are in milliseconds. */
  readonly "dial-timeout": number;
  readonly "command-timeout": number | undefined;
}

const formats = ["table", "json", "yaml"] as const;

function parseFormat(typed: string): GlobalValues["output"] {
  return ([...formats, "simple", "fields"] as const).find((each) => each === typed.toLowerCase());
}

/** The global flags that etcdctl has too. They also obey its `ETCDCTL_` variables. */
const etcdctlFlags = {
  endpoints: storeSettings.endpoints,
  user: text({
    placeholder: "NAME[:PASSWORD]",
    help: "user of the store; the password is asked for if it is not given",
  }),
  password: text({
    placeholder: "PASSWORD",
    help: "password of --user; prefer QUORATECTL_PASSWORD or --password-file",
  }),
  cacert: storeSettings.caFile,
  cert: storeSettings.certFile,
  key: storeSettings.keyFile,
  "dial-timeout": duration({
    default: "2s",
    help: "time limit for each of the three handshakes of a connection",
  }),
  "command-timeout": duration({
    help: "time limit for a call (default 10s, and 1s if no endpoint accepts a connection)",
  }),
};

const settings: Settings<GlobalValues> = {
  ...etcdctlFlags,
  "password-file": text({ placeholder: "FILE", help: "file with the password" }),
  output: parsed(parseFormat, formats.join(", "), {
    short: "o",
    aliases: ["write-out", "w"],
    choices: formats,
    placeholder: "FORMAT",
    help: "table, json or yaml (default table)",
  }),
};

/** Flags that every command understands. */
export const globalFlags: Settings = {
  ...settings,
  "config-file": configFile,
  profile: text({
    placeholder: "FILE",
    help: "endpoints and credentials, as init writes them; like --config-file, but paths are relative to the file",
  }),
};

/** Fills in the flags that were not given from `QUORATECTL_` and `ETCDCTL_` variables. */
export function withEnvironment(given: Source, environment: Environment): Source {
  // Values are trimmed, since environment files leave white space around them. Users and passwords
  // are not.
  const tidy = Object.fromEntries(
    Object.entries(environment).map(([name, value]) => [
      name,
      /_(USER|PASSWORD)$/.test(name) ? value : value?.trim(),
    ]),
  );
  return new Map([
    ...readVariables(etcdctlFlags, "ETCDCTL_", tidy),
    ...readVariables(globalFlags, "QUORATECTL_", tidy),
    ...given,
  ]);
}

/** The path of the profile; empty if none is named. */
export function profileOf(flags: Source, environment: Environment): string {
  return withEnvironment(flags, environment).get("profile")?.texts.at(-1) ?? "";
}

/**
 * Reads the global flags. Flags override variables, those the configuration file, and that the
 * profile.
 *
 * @throws {@link CommandLineError} with every problem.
 */
export async function readGlobals(flags: Source, environment: Environment): Promise<GlobalValues> {
  const given = withEnvironment(flags, environment);
  const problems: string[] = [];
  const read = async (how: "readFile" | "readProfile", path: string | undefined): Promise<Source> =>
    path ? (await import("./settings-files.ts"))[how](path, settings, problems) : new Map();
  const profile = await read("readProfile", profileOf(flags, environment));
  const filed = await read("readFile", given.get("config-file")?.texts.at(-1));
  const values = toValues(settings, new Map([...profile, ...filed, ...given]), problems);
  if (values === undefined) throw new CommandLineError(problems);
  return values;
}
