import type { RpcCall, UnaryCall } from "@quorate/grpc";
import type { ServiceContext } from "../service-context.ts";
import { failCall } from "../calls.ts";
import { checkInstalled } from "./range-slices.ts";

/**
 * Runs a possibly long read when its client has its turn. An error thrown by `read` fails the call.
 */
export function admitRead(context: ServiceContext, call: RpcCall, read: () => void): void {
  const begin = (): void => {
    try {
      checkInstalled(context);
      if (!call.isCancelled) read();
    } catch (error) {
      failCall(context, call, error);
    }
  };
  context.slices.clients.admit(call, { weight: 0, begin });
}

/**
 * Postpones a read whose response may be large while its connection has too much to send. The read
 * has had its read round, and the member's state only gets newer, so it needs no second one. It
 * counts as in progress meanwhile, so that the further reads of its connection stay in their queue.
 *
 * @returns Whether it is postponed. `readAgain` then runs when its turn has come.
 */
export function postponeRead(
  { slices }: ServiceContext,
  call: UnaryCall,
  readAgain: () => void,
): boolean {
  const { peer } = call;
  let isWaiting = true;
  const leave = (): void => {
    if (isWaiting) slices.clients.countTask(peer, -1);
    isWaiting = false;
  };
  const resume = (): void => {
    slices.add({
      peer,
      heldBytes: undefined,
      isCancelled: call.isCancelled,
      runSlice: () => {
        readAgain();
        return false;
      },
    });
    leave();
  };
  if (call.waitForTurn?.(resume) !== true) return false;
  slices.clients.countTask(peer, 1);
  call.onCancel(leave);
  return true;
}
