/**
 * Says where the time of a CPU profile went: V8's `.cpuprofile` is a tree of calls and a list of
 * samples, each of which names the node of the tree that was running.
 */
import { readFile, writeFile } from "node:fs/promises";

/** The parts of the inspector protocol's `Profiler.Profile` that are read here. */
interface CpuProfile {
  readonly nodes: readonly ProfileNode[];
  /** Ids of nodes. */
  readonly samples: readonly number[];
  /** Microseconds from one sample to the next, of the same length. */
  readonly timeDeltas: readonly number[];
}

interface ProfileNode {
  readonly id: number;
  readonly callFrame: {
    readonly functionName: string;
    readonly url: string;
    /** The line, counted from 0. */
    readonly lineNumber: number;
  };
}

const linesMax = 60;

/** Writes the time of each function itself next to the profile, in a file named `….txt`. */
export async function writeProfileSummary(path: string): Promise<void> {
  const { nodes, samples, timeDeltas } = JSON.parse(await readFile(path, "utf8")) as CpuProfile;
  const names = new Map(nodes.map((node) => [node.id, nameOf(node)]));
  const micros = new Map<string, number>();
  for (const [index, id] of samples.entries()) {
    const name = names.get(id) ?? "";
    micros.set(name, (micros.get(name) ?? 0) + (timeDeltas[index] ?? 0));
  }
  // Native "dispatch" is the inspector, which starts and ends the profile.
  for (const name of ["(idle)", "dispatch"]) micros.delete(name);
  const busyMicros = [...micros.values()].reduce((sum, each) => sum + each, 0);
  const lines = [...micros]
    .sort(([, one], [, other]) => other - one)
    .slice(0, linesMax)
    .map(([name, each]) => `${((100 * each) / busyMicros).toFixed(1).padStart(5)} %  ${name}\n`);
  const text = `busy for ${(busyMicros / 1e6).toFixed(3)} s\n${lines.join("")}`;
  await writeFile(path.replace(/\.cpuprofile$/, ".txt"), text);
}

/** The function with its file, without what lies before the project's folders. */
function nameOf({ callFrame: { functionName, url, lineNumber } }: ProfileNode): string {
  const name = functionName === "" ? "(anonymous)" : functionName;
  const file = /(?:packages|node_modules)\/.*$/.exec(url)?.[0] ?? url;
  return file === "" ? name : `${name}  ${file}:${lineNumber + 1}`;
}
