/**
 * Replaces the templated policies of Consul 1.17 and later by what gives the same rights here: an
 * identity for a service or a node, and otherwise a policy.
 */
import { createHash } from "node:crypto";
import { type LinksBody, parseWith } from "@quorate/consul-api";
import { z } from "zod";
import type { Job } from "./job.ts";

const uses = z.object({
  TemplatedPolicies: z
    .array(
      z.object({
        TemplateName: z.string(),
        TemplateVariables: z.object({ Name: z.string(), name: z.string() }).partial().nullish(),
        Datacenters: z.array(z.string()).nullish(),
      }),
    )
    .nullish(),
});
const template = z.object({ Template: z.string() }).optional();
const dnsRules = ["node", "service", "query"]
  .map((resource) => `${resource}_prefix "" {\n  policy = "read"\n}\n`)
  .join("");

/** Converts the templated policies of roles and tokens. */
export class Templates {
  /** The policies that the conversions so far need, as Consul would return them, by id. */
  readonly policies: Map<string, { readonly Name: string; readonly body: unknown }> = new Map();
  /**
   * The rules by template. Those of most have changed between releases, so Consul is asked for
   * them.
   */
  readonly #rules = new Map<string, string | undefined>([["builtin/dns", dnsRules]]);
  readonly #job: Job;

  constructor(job: Job) {
    this.#job = job;
  }

  /**
   * The links that replace the templated policies in Consul's JSON of a role or token. Its
   * `templates` are those that cannot be converted.
   *
   * @throws HttpError 400 if the JSON is invalid.
   */
  async linksOf(body: unknown): Promise<LinksBody> {
    const policies: LinksBody["policies"][number][] = [];
    const services: LinksBody["services"][number][] = [];
    const nodes: LinksBody["nodes"][number][] = [];
    const templates: string[] = [];
    for (const use of parseWith(uses, body).TemplatedPolicies ?? []) {
      const { TemplateName: kind, TemplateVariables: variables } = use;
      const name = variables?.Name ?? variables?.name ?? "";
      const datacenters = use.Datacenters ?? [];
      if (kind === "builtin/service") services.push({ name, datacenters });
      else if (kind === "builtin/node")
        for (const datacenter of datacenters.length > 0 ? datacenters : [this.#job.datacenter])
          nodes.push({ name, datacenter });
      else {
        const policy = await this.#policyOf(kind, name, datacenters);
        if (policy === undefined) templates.push(kind);
        else policies.push(policy);
      }
    }
    return { policies, services, nodes, templates };
  }

  async #policyOf(
    kind: string,
    name: string,
    Datacenters: readonly string[],
  ): Promise<LinksBody["policies"][number] | undefined> {
    if (!this.#rules.has(kind)) {
      const path = `acl/templated-policy/name/${kind.split("/").map(encodeURIComponent).join("/")}`;
      this.#rules.set(kind, parseWith(template, await this.#job.source.get(path))?.Template);
    }
    const Rules = this.#rules
      .get(kind)
      ?.replaceAll(/\{\{ *\.Name *\}\}/g, () => JSON.stringify(name).slice(1, -1));
    if (Rules === undefined || Rules.includes("{{")) return undefined;
    // The id is the same in each run, so that a repeated import finds the policy.
    const hash = createHash("sha256")
      .update(JSON.stringify([kind, name, Datacenters]))
      .digest("hex");
    const ID = hash.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, "$1-$2-$3-$4-$5");
    const Name = `${kind.replaceAll(/\W/g, "-")}-${hash.slice(0, 8)}`;
    const Description = `Consul's templated policy ${kind}${name && ` for ${name}`}`;
    this.policies.set(ID, { Name, body: { ID, Name, Description, Rules, Datacenters } });
    return { id: ID, name: Name };
  }
}
