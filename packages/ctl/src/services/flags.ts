/** Flags that `services register` and `run` share. */
import {
  count,
  duration,
  keyPrefix,
  list,
  parsed,
  type Setting,
  type Settings,
  text,
  texts,
  toggle,
} from "@quorate/program";

/** Values of {@link instanceFlags}. Times are in milliseconds. */
export interface InstanceFlags {
  readonly id: string | undefined;
  readonly address: string | undefined;
  readonly port: number | undefined;
  readonly tag: readonly string[];
  readonly meta: readonly string[];
  readonly weight: number | undefined;
  readonly http: string | undefined;
  readonly tcp: boolean;
  readonly grpc: boolean;
  readonly interval: number;
  readonly timeout: number;
  readonly failures: number;
}

/** Parses a port or a weight, which have the same range. */
export const parseUint16 = (typed: string): number | undefined =>
  /^[1-9]\d*$/.test(typed) && Number(typed) < 65_536 ? Number(typed) : undefined;

/** The flags that describe an instance and its health check. */
export const instanceFlags: Settings<InstanceFlags> = {
  id: text({ placeholder: "ID", help: "id of the instance (default SERVICE:HOST:PORT)" }),
  address: text({
    placeholder: "HOST[:PORT]",
    help: "address at which clients reach the instance (default: the address of its host)",
  }),
  port: parsed(parseUint16, "a port from 1 to 65535", {
    placeholder: "PORT",
    help: "port of the instance, if --address has none",
  }),
  tag: list({ help: "tags, separated by commas" }),
  meta: texts({ placeholder: "NAME=VALUE", help: "metadata; may be repeated" }),
  weight: parsed(parseUint16, "a weight from 1 to 65535", {
    placeholder: "N",
    help: "share of the traffic, in proportion to the other instances (default 1)",
  }),
  http: text({ placeholder: "PATH|URL", help: "healthy while a GET gets 2xx or 429" }),
  tcp: toggle({ help: "healthy while its port accepts connections" }),
  grpc: toggle({ help: "healthy while gRPC's health service at its port reports SERVING" }),
  interval: duration({ default: "2s", range: ["10ms", "24h"], help: "time between two checks" }),
  timeout: duration({ default: "2s", range: ["10ms", "1h"], help: "time limit for a check" }),
  failures: count({
    default: "2",
    help: "failed checks in a row after which the instance is critical",
  }),
};

/** The flag `--prefix`, which must match that of the agents. */
export const prefix: Setting<string> = keyPrefix({
  default: "/quorate/",
  help: "key prefix of catalog/, history/ and registry/ in the store",
});
