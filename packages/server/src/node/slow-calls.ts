import { StatusCode, type RpcObserver } from "@quorate/grpc";
import type { Clock, Logger } from "@quorate/platform";

/** The least time between two log lines: a slow member is slow for thousands of requests. */
const pauseMillis = 1_000;

/**
 * Logs a warning for unary calls that take longer than `--warning-unary-request-duration`.
 *
 * The field `others` counts the slow calls since the previous warning that were not logged
 * themselves.
 */
export function logSlowCalls(
  observer: RpcObserver,
  warningMillis: number,
  { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
): RpcObserver {
  let nextMillis = -Infinity;
  let others = 0;
  return {
    ...observer,
    callEnded: (method, code, durationMillis) => {
      observer.callEnded(method, code, durationMillis);
      if (durationMillis <= warningMillis || method.kind !== "unary") return;
      const nowMillis = clock.monotonicMillis();
      if (nowMillis < nextMillis) {
        others += 1;
        return;
      }
      logger.warn("request took too long", {
        took: `${durationMillis.toFixed(3)}ms`,
        "expected-duration": `${warningMillis}ms`,
        method: method.path,
        code: nameOf(code),
        others,
      });
      nextMillis = nowMillis + pauseMillis;
      others = 0;
    },
  };
}

function nameOf(code: StatusCode): string | undefined {
  return Object.entries(StatusCode).find(([, number]) => number === code)?.[0];
}
