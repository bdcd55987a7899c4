/** A store that answers, but rejects what following needs. The registry itself only logs outages. */
import { expect, onTestFinished, test, vi } from "vitest";
import type { FollowPolicy } from "#discovery/access/follow-policy.ts";
import { Follower } from "#discovery/follow/follower.ts";
import { createDiscovery } from "#discovery/service/service.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { createLogger } from "#lib/log/logger.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { openTestRegistry } from "#test/support/test-store.ts";

test.for([
  ["tryLockFollowing", "lock for looking at clusters"],
  ["readPage", "search for observed clusters"],
  ["readPage", "search for clusters to look at"],
] as const)("a store that rejects %s is logged", async ([method, work]) => {
  const lines: string[] = [];
  const logger = createLogger("error", (line) => void lines.push(line));
  const registry = await openTestRegistry(createTemporaryFolder());
  const discovery = await createDiscovery({ registry, logger });
  vi.spyOn(registry, method).mockRejectedValue(
    new EnvironmentError("registry_rejected", "permission denied"),
  );
  const follower = new Follower({ discovery, registry, policy: {} as FollowPolicy, logger });
  onTestFinished(() => follower.close().then(() => discovery.close()));
  // The two searches would share one line a second.
  if (work.includes("observed")) discovery.observed.start(follower);
  await expect.poll(() => lines).toContainEqual(expect.stringContaining(work));
});
