/** Runs before each test file. The modules that it imports run only once in each process. */
import { flushCompileCache } from "node:module";
import { configureGlobal } from "fast-check";
import { afterAll, beforeAll, beforeEach, chai, vi } from "vitest";
import "./equal-bytes.ts";
import { SEED } from "./seed.ts";
import { settleWallClock } from "./settle-wall-clock.ts";
import { deleteTemporaryFolders } from "./temporary-folder.ts";

// chai's proxy slows every assertion down to catch misspelled matchers, which the type check catches anyway.
chai.config.useProxy = false;
configureGlobal({ seed: SEED });

beforeEach(settleWallClock);
afterAll(deleteTemporaryFolders);

// Node would write its cache only when a worker ends, so each worker would strip the types of all sources again.
beforeAll(() => flushCompileCache());

// The next file may run in this process, and must not inherit a stopped clock or a stubbed variable.
afterAll(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
});

// These name programs for the tests, so they must survive the deletion below.
for (const name of ["ETCD_35_PATCHED", "ETCD_36", "ETCD_37"]) {
  if (name in process.env) process.env[`TEST_${name}`] = process.env[name];
}

// A developer's own settings could point a test's programs at a real cluster or bucket.
for (const name of Object.keys(process.env)) {
  if (/^(?:ETCD|ETCDCTL|QUORATE|AWS)_/.test(name)) delete process.env[name];
}
