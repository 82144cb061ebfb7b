/** A thousand rules and the series of a few hundred services, the same in every run. */
import { parseStoragePolicy, type RuleSet, type Tag } from "@quorate/rules";

const services = 500;
const namesPerService = 10;
const pods = 20;

const common = {
  tombstoned: false,
  cutoverNanos: 0n,
  lastUpdatedAtNanos: 0n,
  lastUpdatedBy: "bench",
  tags: [],
};
const storagePolicies = [parseStoragePolicy("1m:40d")];

/**
 * Half of them keep metrics for longer, half fold the pods of a service. Those beyond a thousand
 * are for services that have no series, so that as many match as before.
 */
export function benchRules(count: number): RuleSet {
  const half = Array.from({ length: count / 2 }, (_, index) => index);
  return {
    uuid: "bench",
    namespace: "default",
    createdAtNanos: 0n,
    lastUpdatedAtNanos: 0n,
    lastUpdatedBy: "bench",
    tombstoned: false,
    cutoverNanos: 0n,
    mappingRules: half.map((index) => ({
      uuid: `mapping-${index}`,
      snapshots: [
        {
          ...common,
          name: `keep ${index}`,
          filter: mappingFilter(index),
          aggregations: [],
          storagePolicies,
          dropPolicy: "none",
        },
      ],
    })),
    rollupRules: half.map((index) => ({
      uuid: `rollup-${index}`,
      snapshots: [
        {
          ...common,
          name: `fold ${index}`,
          filter: `__name__:metric_${index % namesPerService}_* service:service-${index}`,
          keepOriginal: false,
          targets: [
            {
              pipeline: [
                {
                  type: "rollup",
                  newName: `{{ .MetricName }}:${index}`,
                  tags: ["instance", "pod"],
                  by: "exclude",
                  aggregations: ["Sum"],
                },
              ],
              storagePolicies,
              resendEnabled: false,
            },
          ],
        },
      ],
    })),
  };
}

function mappingFilter(index: number): string {
  const service = `service-${index}`;
  switch (index % 5) {
    case 0:
      return `service:${service} region:eu-*`;
    case 1:
      return `__name__:metric_?_total service:${service}`;
    case 2:
      return `__name__:*_total service:{${service},other-${index}}`;
    case 3:
      return `service:${service} region:!us-*`;
    default:
      return `instance:10.${index >> 8}.${index % 256}.* service:*`;
  }
}

/** Labels of series as Prometheus sends them, eight each. */
export function benchSeries(count: number, first = 0): readonly (readonly Tag[])[] {
  return Array.from({ length: count }, (_, offset) => {
    const index = first + offset;
    const service = index % services;
    const name = Math.floor(index / services) % namesPerService;
    const pod = Math.floor(index / services / namesPerService);
    return [
      { name: "__name__", value: `metric_${name}_total` },
      { name: "code", value: String(200 + (pod % 5)) },
      { name: "env", value: "prod" },
      { name: "instance", value: `10.0.${pod % 256}.${service % 256}:9100` },
      { name: "job", value: `job-${service % 20}` },
      { name: "pod", value: `service-${service}-${pod % pods}-${pod}` },
      { name: "region", value: service % 2 === 0 ? "eu-west-1" : "us-east-1" },
      { name: "service", value: `service-${service}` },
    ];
  });
}
