import { variableOf } from "@quorate/program";
import { commandLine as agent } from "../../../../packages/agent/src/options.ts";
import { commandLine as aggregator } from "../../../../packages/aggregator/src/options.ts";
import { commandLine as exporter } from "../../../../packages/exporter/src/standalone/exporter-options.ts";
import { helpText as memberHelp } from "../../../../packages/server/src/config/flags.ts";
import { flagTable } from "./help.ts";
import { code, linkTo, page, prose, read, table } from "./markdown.ts";

const services = [agent, aggregator, exporter];

/** The lists of flags in a program's help, by their headings. */
function flagLists(help: string): readonly (readonly [heading: string, lines: string])[] {
  const lists = help.matchAll(/^(\w[\w ]*):\n((?: +-.*\n)+)/gm);
  return [...lists].map(([, heading = "", lines = ""]) => [heading, lines]);
}

/** The flags, variables and defaults of the programs that run as services. */
export function programsPage(): string {
  return page(
    "Programs and their flags",
    "This page lists what `--help` prints. `quoratectl` has [its own page](commands.md).",
    "Each flag is also an environment variable: write its name in capitals, with underscores, after the program's prefix. " +
      "`PROGRAM validate FLAGS` checks the settings and starts nothing.",
    table(
      ["program", "the variable for `--log-level`"],
      [
        [linkTo("quorate"), "`QUORATE_LOG_LEVEL` or `ETCD_LOG_LEVEL`"],
        ...services.map(({ name }) => [
          linkTo(name),
          code(variableOf("log-level", prefixOf(name))),
        ]),
      ],
    ),
    "The agent, the aggregator and the exporter prefer a flag to a variable, and a variable to the file of `--config-file`.",
    "## quorate",
    "Runs one member of the store. Flags that etcd has keep its names and defaults.",
    ...flagLists(memberHelp()).flatMap(([heading, lines]) => [`### ${heading}`, flagTable(lines)]),
    ...services.flatMap(({ name, helpText }) => [
      `## ${name}`,
      prose(helpText().split("\n")[0] ?? ""),
      ...flagLists(helpText()).map(([, lines]) => flagTable(lines)),
    ]),
    "## An application",
    "The library's [`join`](library.md#joinoptions) reads these variables. `QUORATE_APP_ADDRESS` is the address to register. The others mean the same as the [flags of quoratectl](commands.md#global-flags) with those names.",
    applicationVariables(),
  );
}

/** The variables that are promised to keep working. */
function applicationVariables(): string {
  const names = read("test/integration/compatibility/names.txt");
  const [, list = ""] = /^variables of an application: (.*)/m.exec(names) ?? [];
  return list
    .split(" ")
    .map((variable) => `- ${code(variable)}`)
    .join("\n");
}

function prefixOf(program: string): string {
  return `${variableOf(program, "")}_`;
}
