import { afterEach, expect, test, vi } from "vitest";
import { LeaderCluster, type Removal, removeMembers } from "#agent/membership/remove-members.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { report } from "#test/unit/discovery/support/signed-messages.ts";

afterEach(() => vi.restoreAllMocks());

test.for([
  ["no_leader", "see `quorate docs cluster/lost-quorum`"],
  ["unavailable", "run `quorate status` to see why; it is safe to repeat the command"],
] as const)("a removal that times out with %s says: %s", async ([code, advice]) => {
  vi.spyOn(LeaderCluster.prototype, "surveyLeader").mockRejectedValue(
    new EnvironmentError(code, "it failed"),
  );
  const stop = new AbortController();
  const removal = { cluster: report(0, 1), signal: stop.signal, timeoutMs: 1000, note: () => stop.abort() };
  const leaving = removeMembers(removal as unknown as Removal, (departure) =>
    departure.leave({ name: "m1", readSize: undefined }),
  );
  await expect(leaving).rejects.toThrow(advice);
});
