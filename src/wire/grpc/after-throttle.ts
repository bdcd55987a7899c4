/** Queues a unary response of a client that the slow-client budget throttles. */
import { deferred } from "#lib/deferred.ts";
import type { Account } from "#lib/limits/slow-client-budget.ts";
import type { RpcError } from "../proto/rpc-error.ts";
import type { Call } from "./service.ts";

/** Rejects without calling `build` if the call is cancelled first. */
export function afterThrottle<T>(
  call: Pick<Call, "onCancel">,
  account: Account,
  build: () => T | Promise<T>,
): Promise<T> {
  const { throttle } = account.budget;
  let cancellation: RpcError | undefined;
  const schedule = (run: () => void): void => {
    throttle.wait(account, run);
    call.onCancel((reason) => {
      cancellation = reason;
      throttle.cancel(account, run);
      run();
    });
  };
  return deferred(schedule, () => {
    if (cancellation !== undefined) throw cancellation;
    return build();
  });
}
