// Loaded on demand, with the parser of YAML.
export { readFile, readProfile } from "@quorate/program";
