import { flagsHelp, type Node } from "@quorate/program";
import { program } from "../../../../packages/ctl/src/commands.ts";
import { exitCodes } from "../../../../packages/ctl/src/program/failure.ts";
import { globalFlags } from "../../../../packages/ctl/src/program/global-flags.ts";
import { detailsOf, flagTable } from "./help.ts";
import { code, linkTo, page, prose, sentence, table } from "./markdown.ts";

const exitMeanings: Readonly<Record<keyof typeof exitCodes, string>> = {
  error: "the command failed; with `--exit-code`, it found a problem or a difference",
  badConnection: "the store cannot be reached",
  invalidInput: "a file or series is invalid",
  serverError: "the store rejected a request",
  watchEnded: "the store ended a watch",
  io: "a file or an address cannot be used, or the output cannot be written",
  badArguments: "the command line is wrong",
  interrupted: "interrupted",
};

function overview(nodes: readonly Node[], parent: string): string {
  return table(
    ["command", "what it does"],
    nodes.map(({ name, summary }) => [linkTo(`${parent}${name}`), prose(summary)]),
  );
}

function describe(node: Node, parent: string): readonly string[] {
  const words = `${parent}${node.name}`;
  const head = [`${parent === "" ? "###" : "####"} ${words}`, sentence(node.summary)];
  if ("commands" in node) {
    const children = node.commands.flatMap((each) => describe(each, `${words} `));
    return [...head, overview(node.commands, `${words} `), ...children];
  }
  const examples = node.examples.map(([line, effect]) => `# ${effect}\nquoratectl ${line}\n`);
  return [
    ...head,
    `Usage: ${code(`quoratectl ${words} ${node.operands ?? ""} [flags]`)}`,
    detailsOf(node.details),
    flagTable(flagsHelp(node.flags)),
    examples.length === 0 ? "" : `\`\`\`text shown\n${examples.join("")}\`\`\``,
  ];
}

/** The commands of `quoratectl`, with their flags and examples. */
export function commandsPage(): string {
  const groups = [...Map.groupBy(program.commands, ({ heading = "Commands" }) => heading)];
  return page(
    "Commands of quoratectl",
    "`quoratectl COMMAND --help` prints the same for one command.",
    table(
      ["subject", "commands"],
      groups.map(([heading, nodes]) => [
        linkTo(heading),
        nodes.map(({ name }) => linkTo(name)).join(", "),
      ]),
    ),
    "## Global flags",
    "Every command takes these flags. Each is also an environment variable: `--command-timeout` is `QUORATECTL_COMMAND_TIMEOUT`. " +
      "The variables of etcdctl, such as `ETCDCTL_ENDPOINTS`, count as well. " +
      "A flag overrides a variable, a variable overrides the configuration file, and that overrides the profile.",
    flagTable(flagsHelp(globalFlags)),
    "## Exit codes",
    table(
      ["exit code", "meaning"],
      Object.entries(exitMeanings).map(([name, meaning]) => [
        String(exitCodes[name as keyof typeof exitCodes]),
        meaning,
      ]),
    ),
    ...groups.flatMap(([heading, nodes]) => [
      `## ${heading}`,
      ...nodes.flatMap((node) => describe(node, "")),
    ]),
  );
}
