import { StatusCode } from "@quorate/grpc";
import type { Feature } from "@quorate/member";
import { sleep } from "@quorate/platform";
import type { ServiceContext } from "../service-context.ts";
import { ServiceError } from "../status.ts";

/** How many election timeouts a member that was not heard from gets to connect. */
const waitElections = 2;

/**
 * Resolves if all members can apply the log entries of a feature. An older member would stop at the
 * first of them.
 *
 * @throws ServiceError that names the members that stand in the way.
 */
export async function whenSupported(context: ServiceContext, feature: Feature): Promise<void> {
  const { member, clock, timers, options } = context;
  const endMillis = clock.monotonicMillis() + waitElections * options.electionTimeoutMillis;
  for (;;) {
    const lacking = member.membersLacking(feature);
    if (lacking.length === 0) return;
    if (lacking.some(({ isOlder }) => isOlder) || clock.monotonicMillis() >= endMillis) {
      const reasons = lacking.map(({ id, name, isOlder }) => {
        const state = isOlder
          ? "runs an older release"
          : "cannot be reached, and its release is unknown";
        return `member ${name || id.toString(16)} ${state}`;
      });
      throw new ServiceError("not-capable", {
        code: StatusCode.FAILED_PRECONDITION,
        message:
          `etcdserver: cannot use ${feature} until all members support them: ` +
          `${reasons.join(", ")}; upgrade and start every member, or remove it`,
      });
    }
    await sleep(timers, options.heartbeatMillis);
  }
}
