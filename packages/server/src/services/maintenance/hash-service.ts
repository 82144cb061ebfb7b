/**
 * `Maintenance.Hash`: a checksum of the whole database of this member. As in etcd it is meant for
 * tests: it only means something if nothing is written meanwhile. `HashKV` compares members that
 * work.
 */
import { services, type HashResponseInit } from "@quorate/api";
import { crc32c } from "@quorate/encoding";
import type { RpcMethod } from "@quorate/grpc";
import { bucketNames, type Key } from "@quorate/mvcc";
import { unary, type Reply } from "../calls.ts";
import { checkInstalled } from "../kv/range-slices.ts";
import { headerOf, type ServiceContext } from "../service-context.ts";
import type { SlicedTask } from "../slice-scheduler.ts";

const bytesPerSlice = 4 * 1024 * 1024;

/** The method. */
export function hashMethod(context: ServiceContext): RpcMethod {
  return unary(context, services.maintenance.hash, (_, reply) => {
    context.slices.begin(new DatabaseHash(context, reply));
  });
}

class DatabaseHash implements SlicedTask {
  readonly heldBytes = undefined;
  readonly #context: ServiceContext;
  readonly #reply: Reply<HashResponseInit>;
  readonly #buckets = [...bucketNames];
  /** The key at which hashing goes on, in the first of the buckets that are left. */
  #begin: Key = "";
  #hash = 0;

  constructor(context: ServiceContext, reply: Reply<HashResponseInit>) {
    this.#context = context;
    this.#reply = reply;
  }

  get isCancelled(): boolean {
    return this.#reply.call.isCancelled;
  }

  runSlice(): boolean {
    try {
      checkInstalled(this.#context);
      const [bucket] = this.#buckets;
      if (bucket === undefined) {
        this.#reply.ok({ header: headerOf(this.#context), hash: this.#hash });
        return false;
      }
      let bytes = 0;
      let rest: Key | undefined;
      const { backend } = this.#context.member.state.store;
      backend.scan(bucket, { begin: this.#begin, reusesBuffer: true }, (key, row) => {
        this.#hash = crc32c(Buffer.from(bucket + key, "latin1"), this.#hash);
        this.#hash = crc32c(row.subarray(0, row.length), this.#hash);
        bytes += row.length + key.length;
        if (bytes < bytesPerSlice) return true;
        rest = `${key}\0`;
        return false;
      });
      this.#begin = rest ?? "";
      if (rest === undefined) this.#buckets.shift();
      return true;
    } catch (error) {
      this.#reply.fail(error);
      return false;
    }
  }
}
