/** What operators' scripts ask about the servers and the host. */
import { arch, cpus, freemem, hostname, platform, release, totalmem, uptime } from "node:os";
import { respondWithJson, type Route } from "@quorate/http";
import { requireAccess } from "../acl/caller.ts";
import { api, type Context } from "./context.ts";

/** The routes. Both need `operator = "read"`. */
export function operatorRoutes(context: Context): readonly Route[] {
  const { client } = context.catalog;
  const get = (path: string, read: (isStale: boolean) => unknown): Route =>
    api(context, "GET", path, async ({ caller, query, response }) => {
      requireAccess(caller, "read", "operator", context.local.name);
      respondWithJson(response, 200, await read(query.has("stale")));
    });
  return [
    // `consul operator raft list-peers` shows the members of the store.
    get("/operator/raft/configuration", async (isStale) => {
      const { members } = await client.cluster.memberList({ linearizable: !isStale });
      const { leader, raftIndex } = await client.maintenance.status({});
      const Servers = members.map(({ id, name, peerUrls, isLearner }) => ({
        ID: id.toString(16),
        Node: name,
        Address: peerUrls[0]?.replace(/^\w+:\/\//, "") ?? "",
        Leader: id === leader,
        Voter: !isLearner,
        ProtocolVersion: "3",
      }));
      return { Servers, Index: raftIndex };
    }),
    get("/agent/host", () => ({
      CollectionTime: client.runtime.clock.wallMillis() * 1e6,
      Host: {
        hostname: hostname(),
        uptime: Math.floor(uptime()),
        os: platform(),
        kernelVersion: release(),
        kernelArch: arch(),
      },
      Memory: { total: totalmem(), available: freemem() },
      CPU: cpus().map(({ model, speed }, cpu) => ({ cpu, modelName: model, mhz: speed })),
    })),
  ];
}
