/** The library in a program of its own, with its member, beside etcd3 with etcd. */
import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { ChildProgram } from "../../support/child-program.ts";
import { freePorts } from "../../support/free-port.ts";
import { type Meter, meterOf } from "./meter.ts";
import { programsFolder, startMember } from "./programs.ts";
import { type Row, type Setting, stage } from "./stage.ts";

interface Caller {
  readonly meter: Meter;
  readonly program: ChildProgram;
}

/** Starts the caller. The service that it calls has `size` instances. */
async function start({ isOurs, size }: Setting, stack: AsyncDisposableStack): Promise<Caller> {
  const { endpoint, pid } = await startMember(isOurs, stack);
  const [port] = await freePorts(1);
  const server = createServer((_, response) => response.end("42")).listen(port, "127.0.0.1");
  stack.defer(() => void server.close());
  await once(server, "listening");
  const library = isOurs ? join(programsFolder, "../../dist/client.js") : "etcd3";
  const words = [join(import.meta.dirname, "library-caller.ts"), library, endpoint, port, size];
  const options = { timeoutMillis: 120_000 };
  const program = stack.use(new ChildProgram(process.execPath, words.map(String), options));
  return { meter: meterOf([program.pid, pid]), program };
}

function row(name: string, call: string, beside: string): Row<Caller> {
  return {
    ...{ name: `library-${name}`, unit: "call", beside },
    work: async ({ program }) => {
      const step = async (): Promise<number> => {
        const dots = program.stdout.length + 1;
        program.write(`${call}\n`);
        await program.output(new RegExp(`^\\.{${dots}}`));
        return 10;
      };
      // The caller's own start must not use up the warm-up.
      await step();
      return { step };
    },
  };
}

const rows = [
  row("fetch", "fetch", "a plain fetch"),
  row("join", "join", "etcd3: a key with a lease"),
  row("lock", "lock", "etcd3's lock"),
  row("lock-at-least", "job", "etcd3's lock"),
];

/** The stage of the library. */
export const libraryStages = [stage({ beside: "etcd3", size: 5, start, rows })];
