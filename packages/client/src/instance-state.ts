/**
 * The fields that the row of an instance has besides its description (see `instance.ts`). A field
 * of another shape is ignored, since a row may have any further fields.
 */

/** The result of an instance's own health check. */
export interface InstanceCheck {
  readonly status: "passing" | "warning" | "critical";
  readonly output: string;
  /** When the status changed, in milliseconds since 1970. */
  readonly sinceMillis: number;
  /** The program that ran the check. */
  readonly by: string;
  readonly ttlSeconds: number;
}

interface Maintenance {
  readonly reason: string;
  readonly sinceMillis: number;
  readonly by: string;
}

/** What operators have set. The instance keeps it whenever it writes its row again. */
export interface Steering {
  readonly maintenance?: Maintenance | undefined;
  /** A copy of the maintenance of its node, for readers that see only this row. */
  readonly nodeMaintenance?: (Maintenance & { readonly node: string }) | undefined;
  /** Weights that take the place of the instance's own. */
  readonly weights?: { readonly passing: number; readonly warning: number } | undefined;
}

/** The health of an instance, and what operators have set. */
export interface InstanceState {
  /** The health check. A writer that reports none would not keep `steering` either. */
  readonly check?: InstanceCheck;
  readonly steering?: Steering;
}

/** Whether an instance in this state must get no traffic. */
export function isUnavailable({ check, steering }: InstanceState): boolean {
  const maintenance = steering?.maintenance ?? steering?.nodeMaintenance;
  return check?.status === "critical" || maintenance !== undefined;
}

/** Whether a value is a weight: a whole number from 1 to 65,535, as in Consul. */
export function isWeight(value: unknown): value is number {
  return Number.isInteger(value) && Number(value) >= 1 && Number(value) <= 65_535;
}

/** The fields of a parsed JSON value; none if it is no object. */
export function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === "object" ? { ...value } : {};
}

/** Reads the state from the fields of a row. */
export function readState(fields: Readonly<Record<string, unknown>>): InstanceState {
  const check = readCheck(fields["check"]);
  const steering = readSteering(fields["steering"]);
  return { ...(check && { check }), ...(steering && { steering }) };
}

/** The valid fields of a steering, in a fixed order; undefined if it has none. */
export function readSteering(value: unknown): Steering | undefined {
  const fields = fieldsOf(value);
  const maintenance = readMaintenance(fields["maintenance"]);
  const ofNode = readMaintenance(fields["nodeMaintenance"]);
  const { node } = fieldsOf(fields["nodeMaintenance"]);
  const nodeMaintenance = ofNode && typeof node === "string" ? { ...ofNode, node } : undefined;
  const { passing, warning } = fieldsOf(fields["weights"]);
  const hasWeights = isWeight(passing) && (warning === 0 || isWeight(warning));
  const weights = hasWeights ? { passing, warning } : undefined;
  return (maintenance ?? nodeMaintenance ?? weights) && { maintenance, nodeMaintenance, weights };
}

function readCheck(value: unknown): InstanceCheck | undefined {
  const { status, output, sinceMillis, by, ttlSeconds } = fieldsOf(value);
  if (status !== "passing" && status !== "warning" && status !== "critical") return undefined;
  if (typeof output !== "string" || typeof by !== "string") return undefined;
  if (typeof sinceMillis !== "number" || typeof ttlSeconds !== "number") return undefined;
  return { status, output, sinceMillis, by, ttlSeconds };
}

function readMaintenance(value: unknown): Maintenance | undefined {
  const { reason, sinceMillis, by } = fieldsOf(value);
  if (typeof reason !== "string" || typeof by !== "string") return undefined;
  return typeof sinceMillis === "number" ? { reason, sinceMillis, by } : undefined;
}
