// Says which tier a test file belongs to. package.json has a command for each tier.
import { readdirSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** The repository's folder, with a slash at its end. */
export const root = fileURLToPath(new URL("../../", import.meta.url));

/**
 * @typedef {object} Tier
 * @property {string} command - What runs it.
 * @property {boolean} startsPrograms - If so, it needs a build, and each file gets a process of its
 *   own.
 */

/** @satisfies {Record<string, Tier>} */
export const tiers = {
  logic: { command: "npm test", startsPrograms: false },
  smoke: { command: "npm test", startsPrograms: true },
  integration: { command: "npm run test:integration", startsPrograms: true },
  schedules: { command: "npm run test:schedules", startsPrograms: false },
  work: { command: "npm run test:work", startsPrograms: true },
  interop: { command: "npm run test:interop", startsPrograms: true },
  nightly: { command: "npm run test:nightly", startsPrograms: true },
  release: { command: "npm run test:release", startsPrograms: true },
  kubelet: { command: "npm run test:kubelet", startsPrograms: true },
};

/** @typedef {keyof typeof tiers} TierName */

/**
 * The first row that matches a path decides. A new folder below `test` needs a row.
 *
 * @type {readonly (readonly [RegExp, TierName])[]}
 */
const rows = [
  [/^test\/smoke\//, "smoke"],
  [/^test\/nightly\//, "nightly"],
  [/^test\/release\//, "release"],
  [/^test\/kubelet\//, "kubelet"],
  [/^test\/work\/work\./, "work"],
  [/\/interop\//, "interop"],
  [/\/integration\//, "integration"],
  [/^test\/compatibility\/.*\.fuzz\./, "logic"],
  [/^(examples|test\/(access|compatibility|bench\/fleet))\//, "integration"],
  [/^test\/simulation\/schedules\//, "schedules"],
  [
    /^(packages\/[^/]+\/test|test\/(bad-day|bench|documents|runner|simulation|support|work))\//,
    "logic",
  ],
];

/**
 * @param {string} path - Relative to the repository.
 * @returns {TierName | undefined}
 */
export function tierOf(path) {
  return path.endsWith(".test.ts") ? rows.find(([pattern]) => pattern.test(path))?.[1] : undefined;
}

/** @param {string} path - A test file. */
export function startsPrograms(path) {
  return tiers[tierOf(path) ?? "integration"].startsPrograms;
}

/**
 * All files of the repository but those that are installed or built, sorted.
 *
 * @returns {string[]}
 */
export function filesBelow(folder = "") {
  const paths = readdirSync(root + folder, { withFileTypes: true }).flatMap((entry) => {
    if (/^(node_modules|dist|\.git|\.cache|\.quorate)$/.test(entry.name)) return [];
    return entry.isDirectory() ? filesBelow(`${folder}${entry.name}/`) : [folder + entry.name];
  });
  return paths.toSorted();
}
