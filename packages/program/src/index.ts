export { command, type Command, CommandLineError, type Group, type Node } from "./command.ts";
export { parseCommandLine } from "./command-line.ts";
export type { Address } from "./grammar.ts";
export { helpText } from "./help.ts";
export {
  address,
  choice,
  count,
  duration,
  keyPrefix,
  list,
  parsed,
  sections,
  type Setting,
  SettingError,
  type Settings,
  text,
  texts,
  toggle,
  url,
} from "./setting.ts";
export { commit, softwareVersion, versionText } from "./version.ts";

// For other packages only. These stay because they were released; new ones go into internal.ts.
export type { GivenWords } from "./command.ts";
export { helpFlags } from "./command-line.ts";
export {
  configFile,
  guardSettings,
  type ListenTls,
  listenTlsSettings,
  logLevel,
  storeSettings,
  withListenTls,
} from "./common-settings.ts";
export { completeWord, completions, completionScript } from "./completion.ts";
export {
  addressOf,
  originProblem,
  parseAddress,
  parseBoolean,
  parseHttpUrl,
  parseList,
  parseSize,
} from "./grammar.ts";
export { columns, flagsHelp } from "./help.ts";
export { byFlag } from "./setting.ts";
export { type Environment, readVariables, type Source, toValues, variableOf } from "./sources.ts";
export { SystemdNotifier } from "./systemd-notifier.ts";
