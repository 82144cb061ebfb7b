// Given by `--import`: resolves host names by the JSON file CLUSTER_HOSTS alone, as it is at that
// moment.
import dns from "node:dns";
import { readFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { isIP } from "node:net";

/** @param {string} name */
async function find(name) {
  const hosts = JSON.parse(readFileSync(process.env["CLUSTER_HOSTS"] ?? "", "utf8"));
  const address = isIP(name) === 0 ? hosts[name] : name;
  if (address !== undefined) return { address, family: isIP(address) };
  throw Object.assign(new Error(`getaddrinfo ENOTFOUND ${name}`), { code: "ENOTFOUND" });
}

Object.assign(dns.promises, {
  /** @type {(name: string, options?: { all?: boolean }) => Promise<unknown>} */
  lookup: async (name, options) => (options?.all ? [await find(name)] : await find(name)),
});
Object.assign(dns, {
  /** @type {(name: string, ...rest: any[]) => void} */
  lookup: (name, ...rest) => {
    const done = rest.at(-1);
    void find(name).then(
      (found) => (rest[0]?.all ? done(null, [found]) : done(null, found.address, found.family)),
      done,
    );
  },
});
syncBuiltinESMExports();
