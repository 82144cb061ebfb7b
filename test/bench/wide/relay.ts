/** The aggregator with one rule file, or vmagent, and the receivers behind it. */
import { writeFile } from "node:fs/promises";
import type { OutgoingHttpHeaders } from "node:http";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { save } from "../../support/certificates.ts";
import { ChildProgram } from "../../support/child-program.ts";
import { until } from "../../support/deadline.ts";
import { freePorts } from "../../support/free-port.ts";
import { summed, sumIn, vmagent } from "../aggregator/contenders.ts";
import { Receiver, type ReceiverKind } from "../aggregator/receiver.ts";
import { SeriesLoad } from "../aggregator/series-load.ts";
import { type Meter, meterOf } from "./meter.ts";
import { certificate, commandOf, send, temporaryFolder } from "./programs.ts";
import type { Setting } from "./stage.ts";

/** How one of the two programs is set up. */
export interface RelaySetup {
  /** The content of its rule file. @default no rules */
  readonly rules?: object;
  readonly flags?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  /** Whether senders reach it by TLS. */
  readonly hasTls?: boolean;
  /** @default one plain receiver */
  readonly receivers?: readonly ReceiverKind[];
}

/** The aggregator or vmagent, running. */
export interface Relay {
  readonly meter: Meter;
  readonly pid: number;
  readonly stack: AsyncDisposableStack;
  readonly isOurs: boolean;
  readonly url: string;
  readonly receivers: readonly Receiver[];
  /** Sends a request of remote write 1.0, unless the headers say otherwise. */
  write(body: Uint8Array, headers?: object): Promise<unknown>;
  /** Waits until so many samples were taken since its start. */
  untilAggregated(samples: number): Promise<unknown>;
  aggregated(): Promise<number>;
}

/** Starts a relay, and waits until it takes samples. */
export async function startRelay(
  isOurs: boolean,
  stack: AsyncDisposableStack,
  setup: RelaySetup,
): Promise<Relay> {
  const { rules, flags = [], environment = {}, hasTls = false } = setup;
  const folder = await temporaryFolder(stack);
  const receivers = await Promise.all(
    (setup.receivers ?? [{}]).map((kind) => Receiver.start(kind)),
  );
  stack.defer(() => receivers.forEach((receiver) => receiver.close()));
  const { certFile, keyFile } = save(folder, certificate);
  const rulesFile = join(folder, "rules.json");
  await writeFile(rulesFile, JSON.stringify(rules ?? { rules: [] }));
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const url = `${hasTls ? "https" : "http"}://${address}`;
  const urls = receivers.map((receiver) => receiver.url);
  const trustsReceiver = urls.some((each) => each.startsWith("https:"));
  const [command, ...words] = isOurs
    ? [
        ...commandOf("quorate-aggregator"),
        ...[`--rules-file=${rulesFile}`, `--data-dir=${folder}/data`, `--listen-url=${url}`],
        `--remote-write-url=${urls.join()}`,
        ...(hasTls ? [`--tls-cert-file=${certFile}`, `--tls-key-file=${keyFile}`] : []),
        ...(trustsReceiver ? [`--remote-write-cacert=${certFile}`] : []),
      ]
    : [
        vmagent ?? "vmagent",
        ...[`-httpListenAddr=${address}`, `-remoteWrite.tmpDataPath=${folder}/data`],
        ...[`-remoteWrite.url=${urls.join()}`, "-remoteWrite.forcePromProto"],
        ...(rules === undefined ? [] : [`-streamAggr.config=${rulesFile}`]),
        ...(hasTls ? ["-tls", `-tlsCertFile=${certFile}`, `-tlsKeyFile=${keyFile}`] : []),
        ...(trustsReceiver ? [`-remoteWrite.tlsCAFile=${certFile}`] : []),
      ];
  const options = { environment, timeoutMillis: 120_000 };
  const program = stack.use(new ChildProgram(command, [...words, ...flags], options));
  await program.errorOutput(isOurs ? /"serving"/ : /started vmagent|starting server/);
  await until(120_000, `${url} to be ready`, () =>
    send("GET", `${url}/${isOurs ? "readyz" : "health"}`).catch(() => undefined),
  );
  const counter = isOurs
    ? "quorate_aggregator_samples_total"
    : "vm_streamaggr_matched_samples_total";
  const aggregated = async () => sumIn(String((await send("GET", `${url}/metrics`)).body), counter);
  return {
    ...{ meter: meterOf([program.pid]), pid: program.pid, stack, isOurs, url, receivers },
    write: (body, headers) =>
      deliver(`${url}/api/v1/write`, body, {
        ...{ "content-type": "application/x-protobuf", "content-encoding": "snappy" },
        ...headers,
      }),
    aggregated,
    untilAggregated: (samples) =>
      until(30_000, `${samples} samples to be taken`, async () => {
        // Each question costs processor time, so there are few.
        return (await aggregated()) >= samples || (await pause(300, undefined));
      }),
  };
}

/** Posts samples, and repeats that after status 503, as senders do. */
export async function deliver(
  url: string,
  body: Uint8Array,
  headers: OutgoingHttpHeaders,
): Promise<void> {
  await until(120_000, `${url} to take samples`, () =>
    send("POST", url, body, headers).catch((error: unknown) => {
      if (error instanceof Error && error.cause === 503) return pause(200, undefined);
      throw error;
    }),
  );
}

/** Makes `size` counters of pods that are drawn from the seed. */
export function loadOf({ size, random }: Setting): SeriesLoad {
  return new SeriesLoad(summed, size, random.split("pods").nextInt(1_000_000));
}

/** The numbers of requests for a load that goes as fast as it is taken: whole scrapes of both sizes. */
export function requestSteps({ isQuick }: Setting) {
  return isQuick ? { warm: 2, measured: 2 } : { warm: 120, measured: 80 };
}
