import {
  type CallOptions,
  checkOptions,
  type Client,
  explainRefusal,
  type Instance,
  isServiceName,
  type KeyValue,
  parseInstance,
  withJsonForm,
} from "@quorate/client";

import { waitOptionNames } from "./arguments.ts";
import { InvalidInstanceError } from "./errors.ts";
import {
  toInstance,
  type ForeignRow,
  type InstanceInit,
  type RegisteredInstance,
  type Resolved,
} from "./instance.ts";
import { InstanceWatch, type InstanceWatchOptions } from "./instance-watch.ts";
import { Registration, type RegistrationOptions } from "./registration.ts";

/** The default prefix of the registry's rows. */
export const defaultRegistryRoot = "/quorate/registry/";

/** Options of {@link Registry}. */
export interface RegistryOptions {
  /** Prefix of all rows; ends with a slash. @default "/quorate/registry/" */
  readonly root?: string;
}

/**
 * Service discovery: running copies of services register, and others resolve and watch them.
 *
 * The row `<root><service>/<instance id>` holds JSON; see `instance.ts` of the client. It is bound
 * to a lease, so the row of a dead process disappears after its TTL.
 *
 * @example
 * ```ts
 * import { connect } from "@quorate/client";
 * import { Registry } from "@quorate/recipes";
 *
 * await using client = connect({ endpoints: ["127.0.0.1:2379"] });
 * const registry = new Registry(client);
 * await using registration = await registry.register(
 *   { service: "web", id: "host-1", address: "10.0.0.1:8080", tags: ["blue"] },
 *   { ttlSeconds: 10 },
 * );
 * const { instances } = await registry.resolve("web");
 * console.log(instances.map((instance) => instance.address), registration.state);
 * for await (const event of registry.watch("web")) {
 *   if (event.kind === "snapshot") console.log(event.instances.length, "running");
 *   if (event.kind === "up") console.log("new", event.instance.address);
 *   if (event.kind === "down") console.log("gone", event.instance.address);
 *   break;
 * }
 * ```
 */
export class Registry {
  readonly client: Client;
  readonly root: string;

  constructor(client: Client, options: RegistryOptions = {}) {
    checkOptions("create a registry", options, { root: true });
    this.client = client;
    this.root = options.root ?? defaultRegistryRoot;
    if (!this.root.endsWith("/")) {
      throw new InvalidInstanceError([`root: expected a slash at the end of "${this.root}"`]);
    }
  }

  /**
   * Registers an instance and keeps it registered until the registration is closed.
   *
   * The row is written again if its lease is lost, as after a long suspension, or if it is deleted.
   * If another process takes the row over, the registration waits until that row is gone and then
   * writes its own.
   * @throws InvalidInstanceError; InstanceConflictError if `onConflict` is `fail` and the row
   *   exists; SessionLostError if every lease of the first 10 s expired before the row was written;
   *   errors of the store.
   */
  async register(init: InstanceInit, options: RegistrationOptions = {}): Promise<Registration> {
    const instance = toInstance(init);
    const { service } = instance;
    try {
      return await Registration.open(this.client, this.key(instance), instance, options);
    } catch (error) {
      throw explainRefusal(error, this.client, {
        doing: `register "${service}"`,
        access: "write",
        prefixes: [this.prefix(service)],
        flag: this.root === defaultRegistryRoot ? ["--register", service] : undefined,
      });
    }
  }

  /**
   * Reads the instances of one service, or of all, except those that are unhealthy or in maintenance.
   *
   * @throws InvalidInstanceError if the name is not a valid service name.
   */
  async resolve(service?: string, options: CallOptions = {}): Promise<Resolved> {
    const prefix = this.prefix(service);
    const { kvs, revision } = await this.client
      .getAll({ prefix }, options)
      .catch((error: unknown) => {
        throw explainRefusal(error, this.client, {
          doing: "read the registry",
          access: "read",
          prefixes: [prefix],
        });
      });
    const instances: RegisteredInstance[] = [];
    const foreign: ForeignRow[] = [];
    for (const kv of kvs) {
      const row = readRow(kv, this.root);
      if (row === "absent") continue;
      if ("problem" in row) foreign.push(row);
      else instances.push(row);
    }
    return { revision, instances, foreign };
  }

  /**
   * Follows the instances of one service, or of all: first a snapshot, then every change.
   *
   * @throws InvalidInstanceError if the name is not a valid service name.
   */
  watch(service?: string, options: InstanceWatchOptions = {}): InstanceWatch {
    checkOptions("watch the registry", options, waitOptionNames);
    const source = {
      client: this.client,
      prefix: this.prefix(service),
      read: (kv: KeyValue) => readRow(kv, this.root),
    };
    return new InstanceWatch(source, options);
  }

  /** The row of an instance. */
  key(instance: Pick<Instance, "service" | "id">): string {
    return `${this.root}${instance.service}/${instance.id}`;
  }

  /** Prefix of the rows of one service, or of all. */
  prefix(service?: string): string {
    if (service === undefined) return this.root;
    if (!isServiceName(service)) {
      throw new InvalidInstanceError(["service: expected letters, digits, . _ -"]);
    }
    return `${this.root}${service}/`;
  }
}

function readRow(kv: KeyValue, root: string): RegisteredInstance | ForeignRow | "absent" {
  const key = kv.keyText();
  const parsed = parseInstance(key.slice(root.length), kv.text());
  if ("problem" in parsed) return { key, problem: parsed.problem, modRevision: kv.modRevision };
  if (parsed.absence !== undefined) return "absent";
  const weights = parsed.steering?.weights;
  return withJsonForm({
    ...parsed.instance,
    ...(weights && { weight: weights.passing }),
    key,
    token: kv.createRevision,
    modRevision: kv.modRevision,
    leaseId: kv.lease,
  });
}
