/** The files of the repository that documents can name. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

/** Absolute path of the repository, with a slash at its end. */
export const root: string = fileURLToPath(new URL("../../", import.meta.url));

export const files = [".github", ".scripts", "deploy", "examples", "packages", "test"]
  .flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: "utf8" }).map((path) =>
      join(folder, path),
    ),
  )
  .filter((path) => !/(^|\/)(node_modules|dist)\//.test(path))
  .concat("README.md");
export const documents = files.filter((path) => path.endsWith(".md"));
