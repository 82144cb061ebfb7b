/** A network namespace for each host, joined by the router of `go/router.go`. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { within } from "../../support/deadline.ts";
import { addressOf, operator } from "./hosts.ts";
import { goProgram } from "./prepare.ts";

/** One direction between two hosts. */
export type Link = readonly [from: string, to: string];

/** What a link does to packets. */
export interface Shape {
  readonly delayMillis?: number;
  /** Each packet takes up to this much longer. Packets do not overtake each other. */
  readonly jitterMillis?: number;
  /** The share that vanishes without a response, from 0 to 1. */
  readonly loss?: number;
  readonly bitsPerSecond?: number;
}

export function oneWay(senders: readonly string[], receivers: readonly string[]): Link[] {
  return senders.flatMap((from) => receivers.map((to) => [from, to] as const));
}

export function between(group: readonly string[], others: readonly string[]): Link[] {
  return [...oneWay(group, others), ...oneWay(others, group)];
}

/** A command that resets the connections of its host. A filter of `ss` may follow. */
export const resetAll = ["ss", "--kill", "--tcp", "state", "established"];

/** The command line that runs a command on a host, as the same process. */
export function on(host: string, command: readonly string[]): string[] {
  return host === operator ? [...command] : ["nsenter", `--net=/run/netns/${host}`, ...command];
}

export class Network {
  readonly #router: ChildProcess;
  readonly #shaped = new Set<{ readonly links: readonly Link[]; readonly shape: Shape }>();

  private constructor(router: ChildProcess) {
    this.#router = router;
  }

  /** Needs a mount namespace of its own, in which it hides the machine's network namespaces. */
  static async create(hosts: readonly string[]): Promise<Network> {
    execFileSync("mount", ["-t", "tmpfs", "tmpfs", "/run"]);
    const devices = [operator, ...hosts].map((host) => `${host}=${addressOf(host)}`);
    const router = spawn(goProgram, ["router", ...devices], {
      stdio: ["pipe", "pipe", "inherit"],
      env: { GOMAXPROCS: "1" },
    });
    await within(60_000, "the router", once(router.stdout, "data"));
    for (const host of hosts) ip(operator, [`netns add ${host}`, `link set ${host} netns ${host}`]);
    for (const host of [operator, ...hosts]) {
      ip(host, [
        "link set lo up",
        `address add ${addressOf(host)}/16 dev ${host}`,
        `link set ${host} mtu 9000 txqueuelen 4096 up`,
      ]);
    }
    return new Network(router);
  }

  /** Shapes links until the result is disposed of. Of two values for a link, the later counts. */
  shape(links: readonly Link[], shape: Shape): Disposable {
    const entry = { links, shape };
    this.#shaped.add(entry);
    this.#send();
    return {
      [Symbol.dispose]: () => {
        this.#shaped.delete(entry);
        this.#send();
      },
    };
  }

  #send(): void {
    const shapes: Record<string, Shape> = {};
    for (const { links, shape } of this.#shaped) {
      for (const name of links.map((link) => link.join(">"))) {
        shapes[name] = { ...shapes[name], ...shape };
      }
    }
    this.#router.stdin?.write(`${JSON.stringify(shapes)}\n`);
  }
}

function ip(host: string, lines: readonly string[]): void {
  const [program = "", ...args] = on(host, ["ip", "-batch", "-"]);
  execFileSync(program, args, { input: `${lines.join("\n")}\n` });
}
