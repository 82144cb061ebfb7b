/** The work of an agent and its member for Consul's keys and sessions. */
import type { CountedPrograms, Work } from "./counted-programs.ts";
import { send, startStore } from "./set-up.ts";

const requests = 8;
const folderKeys = 512;
const value = "v".repeat(256);

export async function countKeys(programs: CountedPrograms): Promise<Record<string, Work>> {
  const agent = programs.start("quorate-agent", [
    `--endpoints=${(await startStore(programs)).join()}`,
    ...["--node=host", "--advertise-address=127.0.0.1"],
    ...["--http-address=127.0.0.1:0", "--dns-address=127.0.0.1:0"],
  ]);
  await programs.until(agent, /"serving".*\n/);
  const url = `http://127.0.0.1:${agent.log.match(/"httpPort":(\d+)/)?.[1]}/v1`;
  const call = (method: string, path: string, body?: string): Promise<string> =>
    programs.finish(send(method, `${url}/${path}`, body));
  /** Request 0 runs what is run only once. */
  const count = async (times: number, size: number, act: (at: number) => Promise<unknown>) => {
    await act(0);
    return await programs.count(times * size, async () => {
      for (let at = 1; at <= times; at++) await act(at);
    });
  };

  const put = await count(requests, 1, (at) => call("PUT", `kv/settings/${at}`, value));
  const get = await count(requests, 1, (at) => call("GET", `kv/settings/${at}`));
  const lock = await count(2, 1, async (at) => {
    const { ID } = JSON.parse(await call("PUT", "session/create", '{"TTL":"1h"}'));
    await call("PUT", `kv/locks/${at}?acquire=${ID}`);
    await call("PUT", `kv/locks/${at}?release=${ID}`);
    await call("PUT", `session/destroy/${ID}`);
  });
  for (let begin = 0; begin < folderKeys; begin += 128) {
    const operations = Array.from({ length: 128 }, (_, at) => ({
      KV: { Verb: "set", Key: `folder/${begin + at}`, Value: btoa(value) },
    }));
    await call("PUT", "txn", JSON.stringify(operations));
  }
  const pair = await count(1, folderKeys, () => call("GET", "kv/folder/?recurse"));
  const name = await count(1, folderKeys, () => call("GET", "kv/folder/?keys"));
  return {
    "a put of a Consul key": put,
    "a get of a Consul key": get,
    "a Consul lock with its session": lock,
    "a key of a Consul folder": pair,
    "a name of a Consul folder": name,
  };
}
