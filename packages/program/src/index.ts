export { helpFlags, parseCommandLine } from "./command-line.ts";
export {
  command,
  type Command,
  CommandLineError,
  type GivenWords,
  type Group,
  type Node,
} from "./command.ts";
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
export { type FileEntry, parseFile, readFile, readProfile } from "./file.ts";
export {
  type Address,
  addressOf,
  originProblem,
  parseAddress,
  parseBoolean,
  parseHttpUrl,
  parseList,
  parseSize,
} from "./grammar.ts";
export { columns, flagsHelp, helpText } from "./help.ts";
export { defineService, runService, type Service, type ServiceCommandLine } from "./service.ts";
export {
  address,
  byFlag,
  choice,
  count,
  duration,
  keyPrefix,
  list,
  parsed,
  sections,
  type Setting,
  type Settings,
  text,
  texts,
  toggle,
  url,
} from "./setting.ts";
export { handleSignals } from "./signals.ts";
export { type Environment, readVariables, type Source, toValues, variableOf } from "./sources.ts";
export { SystemdNotifier } from "./systemd-notifier.ts";
export {
  parseCollector,
  tracingOf,
  tracingSettings,
  type TracingValues,
} from "./tracing-settings.ts";
export { previousRelease, upgradeAdvice } from "./rolling-upgrade.ts";
export { commit, softwareVersion, versionLine, versionText } from "./version.ts";
