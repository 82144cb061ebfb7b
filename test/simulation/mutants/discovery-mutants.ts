import type { Mutant } from "./mutant.ts";

/** Bugs of the catalog and its agents. */
export const discoveryMutants: readonly Mutant[] = [
  {
    name: "reaped-alive",
    row: "H1",
    fault: "accepts the removal of instances whose agent was only cut off",
    file: "packages/registry/src/repairs.ts",
    find: "      this.#findReaped(own);\n",
    replace: "",
  },
  {
    name: "copy-outlives-host",
    row: "H2",
    fault: "writes the copies for Registry without a lease",
    file: "packages/registry/src/registry-copies.ts",
    find: "    return shortest.lease;",
    replace: "    return 0n;",
  },
  {
    name: "heartbeats-by-agent",
    row: "H2",
    fault: "keeps TTL checks passing for as long as their agent lives",
    file: "packages/registry/src/check-reports.ts",
    find: 'definition !== undefined && definition.probe.kind !== "ttl")',
    replace: "definition !== undefined)",
  },
  {
    name: "lease-ends-with-agent",
    row: "H3",
    fault: "revokes the lease of its node when an agent stops",
    file: "packages/registry/src/local-node.ts",
    find: "      await this.#renewer.flush().catch(() => undefined);\n",
    replace: "      await this.#claim.release(this.name);\n",
  },
  {
    name: "write-overtakes-repair",
    row: "H5",
    fault: "changes a restored store before it has noticed the restore",
    file: "packages/registry/src/catalog-writer.ts",
    find: "      ...notGoneBack(keys.writes(node), writes),\n",
    replace: "",
  },
  {
    name: "restore-unnoticed",
    row: "H5",
    fault: "accepts a store whose write count has fallen",
    file: "packages/registry/src/repairs.ts",
    find: "  return countOf(writes) < countOf(known);",
    replace: "  return false;",
  },
  {
    name: "registration-not-synced",
    row: "H6",
    fault: "acknowledges a registration before it is on disk",
    file: "packages/registry/src/owned/journal.ts",
    find: "    this.#sizeBytes += bytes.length;\n    await file.datasync();\n",
    replace: "    this.#sizeBytes += bytes.length;\n",
  },
];
