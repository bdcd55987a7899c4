/** Mirrors the permission checks of `src/node/api/v3/proposer.ts` with the simulator's callbacks. */

import { RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { V3Kind, V3RequestInits } from "#etcd-api/proto/v3-requests.ts";
import { type AuthCaller, NOBODY } from "#etcd-core/state/auth/caller.ts";
import type { V3Command } from "#etcd-core/state/command.ts";
import { checkProposal, needsCurrentAuthState } from "#etcd-core/state/permissions.ts";
import type { RequestOutcome } from "#node/replica/effects.ts";
import type { SimNode } from "./node.ts";

export function proposeAs<K extends V3Kind>(
  node: SimNode,
  user: string,
  kind: K,
  request: V3RequestInits[K],
  onOutcome: (outcome: RequestOutcome) => void,
): void {
  // The compiler cannot tell that `kind` and `request` form a member of the union.
  const command = { kind, request } as unknown as V3Command;
  const getCurrentCaller = (): AuthCaller => {
    const { auth } = node.replica.v3;
    return auth.isEnabled ? auth.createCaller(user) : NOBODY;
  };
  const propose = (caller: AuthCaller): void =>
    node.request(
      (replica) => replica.requests.proposeV3(kind, request, caller === NOBODY ? undefined : caller),
      onOutcome,
    );
  const first = getCurrentCaller();
  if (!needsCurrentAuthState(command) && findRejection(node, first, command) === undefined) {
    propose(first);
    return;
  }
  node.request(
    (replica) => replica.requests.readIndex(),
    (outcome) => {
      if (outcome.type !== "readable") {
        onOutcome(outcome);
        return;
      }
      const caller = getCurrentCaller();
      const error = findRejection(node, caller, command);
      if (error === undefined) propose(caller);
      else onOutcome({ type: "rejected", error });
    },
  );
}

function findRejection(node: SimNode, caller: AuthCaller, command: V3Command): RpcError | undefined {
  try {
    checkProposal(node.replica.v3, caller, command);
    return undefined;
  } catch (error) {
    if (error instanceof RpcError) return error;
    throw error;
  }
}
