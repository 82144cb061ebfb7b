import { command, count, type Group, text, toggle } from "@quorate/program";
import type { Context } from "../program/context.ts";
import { instanceFlags, prefix } from "./flags.ts";

const node = text({
  placeholder: "NODE",
  help: "the instance's node, if several nodes have its id",
});

const target = {
  node: text({
    placeholder: "NODE",
    help: "the instance's node; without an ID, selects the whole node",
  }),
  prefix,
};

/** `quoratectl services`: the catalog in the store. No command needs an agent. */
export const servicesCommands: Group<Context> = {
  name: "services",
  summary: "services, their instances and their health",
  commands: [
    command({
      name: "list",
      summary: "list all services, with their instances by status",
      examples: [["services list", "all services"]],
      flags: { prefix },
      load: async () => (await import("./read.ts")).list,
    }),
    command({
      name: "show",
      summary: "list the instances of a service, why they fail, and their last changes",
      operands: "SERVICE",
      examples: [
        ["services show web", "all its instances"],
        ["services show web --available -o json", "those that get traffic, with all their fields"],
        [
          "services show web --history --id web-1",
          "the history of one instance, even a deregistered one",
        ],
      ],
      flags: {
        available: toggle({ help: "leave out critical instances, and the last changes" }),
        history: toggle({ help: "list only the last changes, also with --output json" }),
        id: text({ placeholder: "ID", help: "only the instances with this id" }),
        changes: count({ default: "20", help: "how many of the last changes to list" }),
        prefix,
      },
      load: async () => (await import("./read.ts")).show,
    }),
    command({
      name: "watch",
      summary: "print the instances, and then each that is added, changed or removed",
      operands: "[SERVICE]",
      details: "With --output json it prints one object a line.",
      examples: [["services watch web", "until Ctrl-C"]],
      flags: { prefix },
      load: async () => (await import("./watch.ts")).watch,
    }),
    command({
      name: "register",
      summary: "add an instance that stays until it is deregistered, or change one",
      operands: "SERVICE",
      details:
        "A node that does not exist is made as an external one, whose instances always pass. Checks need\n" +
        "a node with an agent, which runs them. To register a program for as long as it runs, see run.",
      examples: [
        ["services register db --address 10.0.0.5:5432", "a database that has no agent"],
        [
          "services register web --node host-1 --port 8080 --http /healthz",
          "checked by the agent of host-1",
        ],
      ],
      flags: {
        ...instanceFlags,
        node: text({
          placeholder: "NODE",
          help: "node that the instance runs on (default: the host of --address)",
        }),
        prefix,
      },
      load: async () => (await import("./change.ts")).register,
    }),
    command({
      name: "deregister",
      summary: "remove an instance and its checks, or a host that is gone",
      operands: "[ID]",
      details: "An external node goes with its last instance, unless it has checks or metadata.",
      examples: [
        ["services deregister db:10.0.0.5:5432", "by the id that show lists"],
        ["services deregister web-1", "what is left of a service that has crashed"],
        ["services deregister --node host-1", "a node whose agent has stopped, with its instances"],
      ],
      flags: { node, prefix },
      load: async () => (await import("./change.ts")).deregister,
    }),
    command({
      name: "weight",
      summary: "set an instance's share of the traffic",
      operands: "ID WEIGHT",
      details:
        "WEIGHT is from 1 to 65535. It lasts until the instance is registered anew, as when its program restarts.",
      examples: [["services weight web-1 3", "three times the traffic of an instance of weight 1"]],
      flags: { node, prefix },
      load: async () => (await import("./change.ts")).setWeight,
    }),
    {
      name: "maintenance",
      summary: "take an instance or a node out of service, and back",
      commands: [
        command({
          name: "on",
          summary: "make an instance, or all of a node, critical until further notice",
          operands: "[ID]",
          examples: [
            ["services maintenance on web-1 --reason upgrade", "one instance"],
            ['services maintenance on --node host-1 --reason "new disk"', "all of a node"],
          ],
          flags: {
            reason: text({ help: "reason for the maintenance; shown with the instance" }),
            ...target,
          },
          load: async () => (await import("./change.ts")).beginMaintenance,
        }),
        command({
          name: "off",
          summary: "end the maintenance of an instance or a node",
          operands: "[ID]",
          examples: [["services maintenance off web-1", "its health checks set its status again"]],
          flags: target,
          load: async () => (await import("./change.ts")).endMaintenance,
        }),
      ],
    },
  ],
};
