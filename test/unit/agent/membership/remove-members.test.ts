import { expect, test } from "vitest";
import { type Removal, shrinkCluster } from "#agent/membership/remove-members.ts";
import { createAbortableClock } from "#agent/system/abort.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { report } from "#test/unit/discovery/support/signed-messages.ts";

test.for([
  ["no_leader", "see `quorate docs cluster/lost-quorum`"],
  ["unavailable", "run `quorate status` to see why; it is safe to repeat the command"],
] as const)("a removal that times out with %s says: %s", async ([code, advice]) => {
  const stop = new AbortController();
  const removal = {
    cluster: report(0, 1),
    leader: {
      surveyLeader: () => Promise.reject(new EnvironmentError(code, "it failed")),
      close: () => undefined,
    },
    clock: createAbortableClock(stop.signal),
    signal: stop.signal,
    timeoutMs: 1000,
    note: () => stop.abort(),
  };
  await expect(shrinkCluster(removal as unknown as Removal, 1)).rejects.toThrow(advice);
});
