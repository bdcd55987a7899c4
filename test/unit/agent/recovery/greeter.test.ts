import { expect, test } from "vitest";
import { Greeter } from "#agent/recovery/greeter.ts";
import { EMPTY_STATE } from "#agent/rules/agent-state.ts";
import type { LocalState } from "#agent/state/local-state.ts";
import { member } from "#test/unit/discovery/support/signed-messages.ts";

test.for([
  ["ignores another cluster's call if the token has followed its own cluster", 1, undefined],
  ["checks its data after another cluster's call if the token has never followed its own", undefined, "c2"],
] as const)("a member %s", ([, generation, introducedId]) => {
  const local = {
    machine: { contact: member(1), clock: () => ({ now: () => 0 }) },
    data: { state: "intact", clusterId: "c1", memberId: "a1", members: [member(1), member(2)] },
    store: { current: EMPTY_STATE, remember: () => undefined },
    addresses: { add: () => undefined },
    generation: () => generation,
  };
  const greeter = new Greeter(local as unknown as LocalState, AbortSignal.abort());
  greeter.handleGreeting({
    from: member(9),
    serving: { clusterId: "c2", members: [member(9)] },
    abortedIds: [],
  });
  expect(greeter.introduction?.clusterId).toBe(introducedId);
});
