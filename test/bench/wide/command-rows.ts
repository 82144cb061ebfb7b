/** Commands of `quoratectl`, beside those of etcdctl and Consul. */
import { consulBinary } from "../discovery/servers.ts";
import { bareNode, running } from "./command.ts";
import { type Api, startCatalog } from "./consul-rows.ts";
import { commandOf, temporaryFolder } from "./programs.ts";
import { type Row, stage } from "./stage.ts";
import { startStore, type Store } from "./store-rows.ts";

const patience = ["--dial-timeout=30s", "--command-timeout=60s"];

function wordsOf(isOurs: boolean, endpoint: string, ...words: readonly string[]) {
  const command = isOurs ? commandOf("quoratectl") : ["etcdctl"];
  return [...command, `--endpoints=${endpoint}`, ...patience, ...words];
}

/** A command that etcdctl has too. */
function shared(name: string, words: readonly string[], expected: string | RegExp): Row<Store> {
  return {
    ...{ name, unit: "command", required: Infinity },
    work: ({ endpoint }, { isOurs }) => running(wordsOf(isOurs, endpoint, ...words), expected),
  };
}

const storeRows: readonly Row<Store>[] = [
  {
    ...{ name: "command-get", unit: "command", beside: "a bare Node", required: 3 },
    work: ({ endpoint, key, value }, { isOurs }) =>
      isOurs
        ? running(wordsOf(true, endpoint, "get", String(key())), String(value))
        : running(bareNode("0"), ""),
  },
  shared("command-put", ["put", "colour", "blue"], "OK"),
  shared("command-lock", ["lock", "job", "--", "echo", "alone"], "alone"),
  {
    ...{ name: "command-get-prefix", unit: "key", required: Infinity },
    work: ({ endpoint }, { isOurs, size }) =>
      running(wordsOf(isOurs, endpoint, "get", "--prefix", "keys/"), `/${size - 1}\n`, size),
  },
  {
    ...{ name: "command-snapshot-save", unit: "key", required: Infinity },
    work: async ({ endpoint, stack }, { isOurs, size }) => {
      const file = `${await temporaryFolder(stack)}/backup.db`;
      return running(wordsOf(isOurs, endpoint, "snapshot", "save", file), /saved/i, size);
    },
  },
];

function consulWords({ address }: Api, noun: string, verb: string, ...words: readonly string[]) {
  return [consulBinary, noun, verb, `-http-addr=${address}`, ...words];
}

const serviceRows: readonly Row<Api>[] = [
  {
    ...{ name: "command-services-list", unit: "service", required: Infinity },
    work: (api, { isOurs, size }) => {
      const ours = wordsOf(true, api.endpoint, "services", "list");
      const last = `s-${size / 10 - 1}`;
      return running(isOurs ? ours : consulWords(api, "catalog", "services"), last, size / 10);
    },
  },
  {
    ...{ name: "command-services-register", unit: "command", required: Infinity },
    work: (api, { isOurs }) => {
      const ours = wordsOf(
        true,
        api.endpoint,
        "services",
        "register",
        "db",
        "--address=127.3.0.1:1",
      );
      const theirs = consulWords(api, "services", "register", "-name=db", "-address=127.3.0.1");
      return running(isOurs ? ours : theirs, "db");
    },
  },
];

/** The stages of the commands. */
export const commandStages = [
  stage({ beside: "etcdctl", size: 1_000, start: startStore, rows: storeRows }),
  stage({ beside: "consul", size: 400, start: startCatalog, rows: serviceRows }),
];
