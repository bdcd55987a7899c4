/**
 * What the v3 API does with a request before it is proposed, in the simulated node's way of waiting: who asks, and may
 * they? See `src/node/api/v3/proposer.ts`.
 */

import type { Outcome } from "../../../src/node/replica/effects.ts";
import { type Caller, NOBODY } from "../../../src/node/state/auth/caller.ts";
import type { V3Command } from "../../../src/node/state/command.ts";
import { checkProposal, isBeyondApplied } from "../../../src/node/state/permissions.ts";
import { RpcError } from "../../../src/wire/proto/rpc-error.ts";
import type { V3Kind, V3Requests } from "../../../src/wire/proto/v3-requests.ts";
import type { SimNode } from "./node.ts";

export function proposeAs<K extends V3Kind>(
  node: SimNode,
  user: string,
  kind: K,
  request: V3Requests[K],
  tell: (outcome: Outcome) => void,
): void {
  // The pair is one of the union, which the compiler cannot know of two type parameters.
  const command = { kind, request } as unknown as V3Command;
  const callerNow = (): Caller => {
    const { auth } = node.replica.v3;
    return auth.isEnabled ? auth.callerNamed(user) : NOBODY;
  };
  const propose = (caller: Caller): void =>
    node.request(
      (replica) => replica.requests.proposeV3(kind, request, caller === NOBODY ? undefined : caller),
      tell,
    );
  const first = callerNow();
  if (!isBeyondApplied(command) && refusalOf(node, first, command) === undefined) {
    propose(first);
    return;
  }
  node.request(
    (replica) => replica.requests.readIndex(),
    (outcome) => {
      if (outcome.type !== "readable") {
        tell(outcome);
        return;
      }
      const caller = callerNow();
      const error = refusalOf(node, caller, command);
      if (error === undefined) propose(caller);
      else tell({ type: "refused", error });
    },
  );
}

function refusalOf(node: SimNode, caller: Caller, command: V3Command): RpcError | undefined {
  try {
    checkProposal(node.replica.v3, caller, command);
    return undefined;
  } catch (error) {
    if (error instanceof RpcError) return error;
    throw error;
  }
}
