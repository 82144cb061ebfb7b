import { type Command, command, duration } from "@quorate/program";
import type { Context } from "../program/context.ts";
import { instanceFlags, prefix } from "../services/flags.ts";

/** `quoratectl run`. */
export const runCommand: Command<Context> = command({
  name: "run",
  summary: "start a program, and keep it registered as a service, with its health",
  operands: "SERVICE COMMAND...",
  details:
    "Write -- before COMMAND. Without a check, the program is healthy while it listens on its port,\n" +
    "or, if it has none, while it runs. No agent is needed.\n" +
    "SIGINT, SIGTERM and SIGQUIT first deregister it, and reach it after --drain; SIGHUP, SIGUSR1,\n" +
    "SIGUSR2 and SIGWINCH reach it at once. The exit code is the program's.",
  examples: [
    [
      "run web --port 8080 --http / -- python3 -m http.server 8080",
      "gets traffic once it responds",
    ],
    [
      "run db --address 10.0.0.5:6379 --tcp --tag cache -- redis-server",
      "while it accepts connections",
    ],
  ],
  flags: {
    ...instanceFlags,
    ttl: duration({
      default: "5s",
      range: ["2s", "1h"],
      help: "how long the instance stays registered if this command is killed",
    }),
    drain: duration({
      range: ["0s", "1h"],
      help: "delay between deregistering the program and stopping it (default: until its calls have ceased, from 1s to 18s)",
    }),
    grace: duration({
      default: "30s",
      range: ["0s", "24h"],
      help: "time for the program to stop before it is killed",
    }),
    prefix,
  },
  load: async () => (await import("./run.ts")).run,
});
