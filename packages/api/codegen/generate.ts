import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { format } from "oxfmt";
import { emitDescriptors } from "./emit-descriptors.ts";
import { emitFields } from "./emit-fields.ts";
import { emitPackage } from "./emit-package.ts";
import { emitServices } from "./emit-services.ts";
import { toFileStem } from "./names.ts";
import { loadSchema } from "./schema.ts";

// Writes the sources of the package that follow from its .proto files.
const folder = join(import.meta.dirname, "..");
const schema = loadSchema(join(folder, "proto"));
const sources = new Map([
  ["src/gen/services.ts", emitServices(schema)],
  ["src/gen/message-fields.ts", emitFields(schema)],
  ["src/gen/proto-files.ts", emitDescriptors(join(folder, "proto"))],
]);
for (const one of schema.packages) {
  sources.set(`src/gen/${toFileStem(one.name)}.ts`, emitPackage(one, schema));
}
for (const [path, source] of sources) {
  const { code } = await format(path, source);
  writeFileSync(join(folder, path), code);
}
