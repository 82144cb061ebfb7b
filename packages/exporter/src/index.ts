export {
  describeFlags,
  parseProgram,
  type ProgramSettings,
  storeFlags,
} from "./deprecated-settings.ts";
