import { rm } from "node:fs/promises";
import { Host } from "./host.ts";

const maxSize = 9;

/** Options of {@link startTestCluster}. */
export interface TestClusterOptions {
  /** Number of members, from 1 to 9. @default 1 */
  readonly size?: number;
  /** Flags of `quorate` for every member, except names, addresses and directories. @default none */
  readonly flags?: readonly string[];
}

/** A member of a {@link TestCluster}. It keeps its endpoint and its data while it is stopped. */
export interface TestMember {
  readonly name: string;
  /** `127.0.0.1:port`; serves gRPC and HTTP. */
  readonly endpoint: string;
  /** Shuts it down, as SIGTERM does. Idempotent. */
  stop(): Promise<void>;
  /** Starts it again. If a majority then runs, waits until they all serve clients. Idempotent. */
  start(): Promise<void>;
  /** Stops and starts it. */
  restart(): Promise<void>;
}

/** A running cluster; see {@link startTestCluster}. */
export interface TestCluster extends AsyncDisposable {
  /** Of all members, running or not. */
  readonly endpoints: readonly string[];
  readonly members: readonly TestMember[];
  /** Holds the data directories, each named after its member. */
  readonly directory: string;
  /** @throws RangeError if there is no member at this index. */
  member(index: number): TestMember;
  /** Ends all members and removes their data. Idempotent. */
  close(): Promise<void>;
}

/**
 * Starts an empty cluster on free loopback ports, and waits until all members serve clients.
 *
 * `ETCD_*` and `QUORATE_*` settings in the environment are ignored. The members and their data go
 * with the calling process, even if it is killed.
 *
 * @throws RangeError for an invalid size; Error if a flag is invalid or a member cannot start.
 */
export async function startTestCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  const { size = 1, flags = [] } = options;
  if (!Number.isInteger(size) || size < 1 || size > maxSize)
    throw new RangeError(
      `Cannot start a test cluster: size is ${size}, expected an integer from 1 to ${maxSize}`,
    );
  const host = new Host();
  const layout = await host
    .request("start a test cluster", { kind: "create", size, flags })
    .catch(async (error: unknown) => {
      await host.close();
      throw error;
    });
  const { directory } = layout;
  const members = layout.members.map(({ name, endpoint }, index): TestMember => {
    const ask = async (kind: "start" | "stop"): Promise<void> => {
      await host.request(`${kind} member ${name}`, { kind, index });
    };
    return {
      name,
      endpoint,
      stop: () => ask("stop"),
      start: () => ask("start"),
      restart: () => ask("stop").then(() => ask("start")),
    };
  });
  const close = async (): Promise<void> => {
    await host.close();
    // The host has done this, unless it crashed.
    await rm(directory, { recursive: true, force: true });
  };
  return {
    endpoints: members.map(({ endpoint }) => endpoint),
    members,
    directory,
    member: (index) => {
      const member = members[index];
      if (member !== undefined) return member;
      throw new RangeError(`Cannot find member ${index}: expected an index from 0 to ${size - 1}`);
    },
    close,
    [Symbol.asyncDispose]: close,
  };
}
