import {
  address,
  command,
  type Command,
  guardSettings,
  listenTlsSettings,
  text,
} from "@quorate/program";
import type { Context } from "../program/context.ts";

/** `quoratectl console`. */
export const consoleCommand: Command<Context> = command({
  name: "console",
  summary: "serve the web console for a store, such as an etcd; a Quorate member has its own",
  details: "If the store has users, whoever opens it signs in as one of them.",
  examples: [["console --endpoints 10.0.0.1:2379", "then open http://127.0.0.1:2390"]],
  flags: {
    listen: address({ default: "127.0.0.1:2390", help: "address to listen on" }),
    "member-socket": text({
      placeholder: "PATH",
      help: "listen on this Unix socket; used by a member that starts the console",
    }),
    ...listenTlsSettings,
    ...guardSettings,
  },
  load: async () => (await import("./serve.ts")).serve,
});
