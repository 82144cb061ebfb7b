/** Samples that pass through to each kind of receiver. */
import { once } from "node:events";
import { createServer } from "node:http";
import { until } from "../../support/deadline.ts";
import { freePorts } from "../../support/free-port.ts";
import { requestSeries } from "../aggregator/series-load.ts";
import { certificate } from "./programs.ts";
import { loadOf, type Relay, type RelaySetup, requestSteps, startRelay } from "./relay.ts";
import { type Setting, stage, type Work } from "./stage.ts";

interface ReceiverRow {
  readonly name: string;
  readonly beside?: string;
  readonly both?: RelaySetup;
  readonly ours?: RelaySetup;
  readonly theirs?: RelaySetup;
}

const rows: readonly ReceiverRow[] = [
  { name: "receiver-remote-write-1" },
  {
    name: "receiver-remote-write-2",
    beside: "vmagent, remote write 1.0",
    ours: { receivers: [{ takesVersion2: true }] },
  },
  {
    name: "receiver-victoriametrics",
    both: { receivers: [{ headers: { "X-Server-Hostname": "bench" } }] },
  },
  {
    name: "receiver-tls-and-token",
    both: { receivers: [{ tls: certificate }] },
    ours: { flags: ["--remote-write-bearer-token=secret"] },
    theirs: { flags: ["-remoteWrite.bearerToken=secret"] },
  },
  {
    name: "receiver-sigv4",
    beside: "vmagent, unsigned",
    ours: {
      flags: ["--remote-write-sigv4-region=eu-west-1"],
      environment: {
        ...{ AWS_ACCESS_KEY_ID: "bench", AWS_SECRET_ACCESS_KEY: "bench" },
        AWS_EC2_METADATA_DISABLED: "true",
      },
    },
  },
  { name: "receiver-three-at-once", both: { receivers: [{}, {}, {}] } },
];

function passing({ write, receivers }: Relay, setting: Setting): Work {
  const load = loadOf(setting);
  return {
    step: async (at) => {
      await write(load.remoteWrite(at % load.requests, Math.floor(at / load.requests)));
      return requestSeries;
    },
    settle: (sent) =>
      until(60_000, `${sent} samples at each receiver`, async () => {
        return receivers.every(({ samples }) => samples === sent) || undefined;
      }),
    steps: requestSteps(setting),
  };
}

/** Starts a relay that gets its tokens from a server of OAuth 2. */
async function startWithOauth({ isOurs }: Setting, stack: AsyncDisposableStack): Promise<Relay> {
  const [port] = await freePorts(1);
  const token = JSON.stringify({ access_token: "bench", token_type: "Bearer", expires_in: 3_600 });
  const server = createServer((_, response) => {
    response.writeHead(200, { "content-type": "application/json" }).end(token);
  });
  stack.defer(() => void server.close());
  await once(server.listen(port, "127.0.0.1"), "listening");
  const [url, id, secret] = isOurs
    ? ["token-url", "client-id", "client-secret"].map((name) => `--remote-write-oauth2-${name}`)
    : ["tokenUrl", "clientID", "clientSecret"].map((name) => `-remoteWrite.oauth2.${name}`);
  const flags = [`${url}=http://127.0.0.1:${port}/`, `${id}=bench`, `${secret}=secret`];
  return await startRelay(isOurs, stack, { flags });
}

const plainStages = rows.map(({ name, beside = "vmagent", both, ours, theirs }) =>
  stage({
    ...{ beside, size: 4_000 },
    start: ({ isOurs }, stack) =>
      startRelay(isOurs, stack, { ...both, ...(isOurs ? ours : theirs) }),
    rows: [{ name, unit: "sample", work: passing }],
  }),
);

/** A stage for each kind of receiver. */
export const receiverStages = [
  ...plainStages,
  stage({
    ...{ beside: "vmagent", size: 4_000, start: startWithOauth },
    rows: [{ name: "receiver-oauth2", unit: "sample", work: passing }],
  }),
];
