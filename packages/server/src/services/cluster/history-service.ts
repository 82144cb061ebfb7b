/**
 * `quoratepb.History`: reports which history the store has, and whether an operator has accepted
 * it.
 */
import { acceptedStoreKey, services } from "@quorate/api";
import type { RpcMethod } from "@quorate/grpc";
import { decodeStored } from "@quorate/mvcc";
import { type Fields, parseFields } from "@quorate/platform";
import { usersMissing } from "../auth/access.ts";
import { unary, whenLinearizable } from "../calls.ts";
import { headerOf, type ServiceContext } from "../service-context.ts";

/** Creates the method `History.Get`. */
export function historyMethod(context: ServiceContext): RpcMethod {
  const { access, member } = context;
  return unary(
    context,
    services.history.get,
    ({ isConfirmed }, reply) => {
      const respond = (): void => {
        if (access.mustAwaitUsers(reply.call)) return reply.fail(usersMissing());
        const { generation = 0, isUnstarted = false } = context.generation?.() ?? {};
        const { atMillis, openAtAuthRevision } = readAcceptance(context);
        const { isEnabled, revision } = member.state.auth;
        reply.ok({
          header: headerOf(context),
          // A restored cluster that has not checked for other clusters must not attract their
          // clients.
          generation: isUnstarted ? 0 : generation,
          vouchedMillis: Math.max(
            generation,
            Number.isSafeInteger(atMillis) ? Number(atMillis) : 0,
          ),
          hasUsers: isEnabled,
          isOpenOnPurpose: !isEnabled && openAtAuthRevision === revision,
        });
      };
      if (isConfirmed) whenLinearizable(context, reply.fail, respond);
      else if (access.isEnabled) respond();
      else access.catchUp(respond);
    },
    { isServedByLearner: true },
  );
}

function readAcceptance({ member }: ServiceContext): Fields {
  const row = member.isRestoring ? undefined : member.state.store.get(acceptedStoreKey);
  const fields = parseFields(row ? Buffer.from(decodeStored(row).value).toString() : "");
  return fields["clusterId"] === member.clusterId.toString(16) ? fields : {};
}
