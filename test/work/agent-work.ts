/** The work of an agent and its member. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { decode, encode } from "dns-packet";
import type { CountedPrograms, Work } from "./counted-programs.ts";
import { send, startStore } from "./set-up.ts";

const services = 4;
const instances = 16;

export async function countAgent(programs: CountedPrograms): Promise<Record<string, Work>> {
  const agent = programs.start("quorate-agent", [
    `--endpoints=${(await startStore(programs)).join()}`,
    ...["--node=host", "--advertise-address=127.0.0.1"],
    ...["--http-address=127.0.0.1:0", "--dns-address=127.0.0.1:0"],
  ]);
  await programs.until(agent, /"serving".*\n/);
  const portOf = (name: string): number => Number(agent.log.match(`"${name}Port":(\\d+)`)?.[1]);
  const url = `http://127.0.0.1:${portOf("http")}/v1/agent`;
  /** Service 0 opens the connections and runs what is run only once. */
  const count = async (act: (service: string) => Promise<unknown>): Promise<Work> => {
    await act("s0");
    await programs.pass(1_000);
    return await programs.count(services * instances, async () => {
      for (let service = 1; service <= services; service++) await act(`s${service}`);
    });
  };

  const registration = await count((service) => {
    const requests = Array.from({ length: instances }, (_, at) => {
      const instance = { ID: `${service}-${at}`, Name: service, Address: `127.1.0.${at}` };
      const rest = { Port: 8_000, Tags: ["v1", "http"], Check: { TTL: "10m", Status: "passing" } };
      return send("PUT", `${url}/service/register`, JSON.stringify({ ...instance, ...rest }));
    });
    return programs.finish(Promise.all(requests));
  });
  const heartbeat = await count(async (service) => {
    for (let at = 0; at < instances; at++)
      await programs.finish(send("PUT", `${url}/check/pass/service:${service}-${at}`));
  });

  await using socket = createSocket("udp4");
  await once(socket.bind(0, "127.0.0.1"), "listening");
  const lookUp = async (service: string): Promise<void> => {
    const query = encode({ questions: [{ type: "A", name: `${service}.service.consul` }] });
    socket.send(query, portOf("dns"), "127.0.0.1");
    const [response] = (await programs.finish(once(socket, "message"))) as [Buffer];
    assert.ok(decode(response).answers?.length, "a DNS response without records");
  };
  // The first query for a service reads it from the store.
  for (let service = 1; service <= services; service++) await lookUp(`s${service}`);
  const dns = await count(async (service) => {
    for (let at = 0; at < instances; at++) await lookUp(service);
  });
  return { "a registration": registration, "a heartbeat": heartbeat, "a DNS response": dns };
}
