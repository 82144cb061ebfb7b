import { command, count, duration, type Node, toggle } from "@quorate/program";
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
    details:
      `${aroundCommand}\n` +
      "A COMMAND that is skipped because the lock is taken counts as a success: the exit code is 0,\n" +
      "and only a terminal gets a message. For a job in several crontabs, use --at-least: with\n" +
      "--if-free alone, a host that starts after the job has ended runs it again.",
    examples: [
      ["lock jobs/nightly -- ./report.sh --all", "on one machine at a time"],
      ["lock jobs/nightly --at-least 5m -- ./report.sh", "on only one of the machines"],
    ],
    flags: {
      ttl,
      "if-free": toggle({ help: "skip COMMAND if the lock is taken, instead of waiting" }),
      "at-least": duration({
        range: ["1s", "8760h"],
        help: "keep the lock this long, even if COMMAND ends earlier; implies --if-free",
      }),
    },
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
