/** Reports what a Consul holds that Quorate has no place for. */
import { parseWith } from "@quorate/consul-api";
import { z } from "zod";
import type { Job } from "./job.ts";
import { isOff, jsonOf } from "./source.ts";

const configKinds = [
  "proxy-defaults",
  "service-defaults",
  "service-resolver",
  "service-router",
  "service-splitter",
  "api-gateway",
  "ingress-gateway",
  "terminating-gateway",
  "exported-services",
];
const lists = {
  "catalog/datacenters": "other datacenters",
  partitions: "other partitions",
  namespaces: "other namespaces",
  peerings: "peerings, with the services that they import",
  "acl/auth-methods": "auth methods, with their binding rules",
  query: "prepared queries",
  "connect/intentions": "intentions",
  ...Object.fromEntries(configKinds.map((kind) => [`config/${kind}`, `config entries ${kind}`])),
};
const links = z.array(z.unknown()).nullish();
const items = z.array(
  z.preprocess(
    (item) => (typeof item === "string" ? { Name: item } : item),
    z.object({
      Name: z.string().default(""),
      ACLs: z.object({ PolicyDefaults: links, RoleDefaults: links }).nullish(),
    }),
  ),
);
const maxNames = 10;

/** Reports as left out each kind of object that Consul has, or that Consul refuses to list. */
export async function noteUnsupported(job: Job): Promise<void> {
  const copied: Record<string, string> = {
    "catalog/datacenters": job.datacenter,
    partitions: "default",
    namespaces: "default",
  };
  const replies = await Promise.all(
    Object.entries(lists).map(async ([path, what]) => {
      return { path, what, reply: await job.source.send(path) };
    }),
  );
  for (const { path, what, reply } of replies) {
    if (isOff(reply)) continue;
    if (reply.status !== 200) {
      job.leaveOut(
        `${what}, if there are any: Consul responds to /v1/${path} with ${reply.status}`,
      );
      continue;
    }
    const all = parseWith(items, jsonOf(reply) ?? []);
    const { PolicyDefaults, RoleDefaults } = all.find(({ Name }) => Name === "default")?.ACLs ?? {};
    if (PolicyDefaults?.length || RoleDefaults?.length)
      job.leaveOut('the default policies and roles of namespace "default": tokens here lack them');
    const others = all.filter(({ Name }) => Name !== copied[path]);
    const names = others.flatMap(({ Name }) => (Name === "" ? [] : [`, ${JSON.stringify(Name)}`]));
    const some = names.slice(0, maxNames).join("").replace(",", ":");
    if (others.length > 0)
      job.leaveOut(
        `${what} (${others.length}${some}${names.length > maxNames ? ", ..." : ""}): Quorate has none`,
      );
  }
}
