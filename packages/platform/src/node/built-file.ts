import { fileURLToPath } from "node:url";

/** The path of a file or folder that the build has made, such as `dry-run.js` or `console`. */
export function builtFile(name: string): string {
  const isSource = import.meta.url.endsWith(".ts");
  return fileURLToPath(new URL(isSource ? `../../../../dist/${name}` : name, import.meta.url));
}
