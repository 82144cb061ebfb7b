import { aggregation } from "./aggregation.ts";
import { apps } from "./apps.ts";
import { consulKeys } from "./consul-keys.ts";
import { consulLock } from "./consul-lock.ts";
import { holders } from "./holders.ts";
import { leases } from "./leases.ts";
import { ledger } from "./ledger.ts";
import { memory } from "./memory.ts";
import { election, lock } from "./owners.ts";
import { registers } from "./registers.ts";
import { registry } from "./registry.ts";
import { services } from "./services.ts";
import { watches } from "./watches.ts";
import type { Witness } from "./witness.ts";

export const witnesses: Readonly<Record<string, Witness>> = {
  registers,
  ledger,
  watches,
  leases,
  lock,
  election,
  holders,
  registry,
  apps,
  services,
  "consul-keys": consulKeys,
  "consul-lock": consulLock,
  aggregation,
  memory,
};
