import { command, count, type Node, toggle } from "@quorate/program";
import type { Context } from "../program/context.ts";

const ttl = count({
  placeholder: "SECONDS",
  default: "10",
  help: "TTL of the lease: how long others wait if this process dies",
});
const aroundCommand =
  "COMMAND gets FENCING_TOKEN, which increases with each owner, and ETCD_LOCK_KEY and ETCD_LOCK_REV.\n" +
  "If the ownership is lost, it gets SIGTERM, and SIGKILL a fifth of --ttl later. Its exit code is\n" +
  "passed on. Without COMMAND, the key is printed and held until Ctrl-C.";

/** `quoratectl lock` and `quoratectl elect`. */
export const lockCommands: ReadonlyArray<Node<Context>> = [
  command({
    name: "lock",
    summary: "wait for a lock, and hold it while a command runs",
    operands: "NAME [COMMAND...]",
    details: aroundCommand,
    examples: [["lock jobs/nightly -- ./report.sh --all", "on one machine at a time"]],
    flags: { ttl },
    load: async () => (await import("./own.ts")).lock,
  }),
  command({
    name: "elect",
    summary: "wait to be elected, and lead while a command runs",
    operands: "NAME [VALUE] [COMMAND...]",
    details: `VALUE is what others see of the leader, such as its address.\n${aroundCommand}`,
    examples: [
      ["elect scheduler host-1:8080 -- ./scheduler", "one of several runs; the others stand by"],
      ["elect scheduler --listen", "print each new leader"],
    ],
    flags: { ttl, listen: toggle({ short: "l", help: "only observe who leads" }) },
    load: async () => (await import("./own.ts")).elect,
  }),
];
