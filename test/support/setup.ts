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

// The next file may run in this process, and a failed test must not leave it a stopped clock.
afterAll(() => void vi.useRealTimers());

// etcd and quorate warn about unknown variables that begin with ETCD_, and would inherit these.
for (const name of ["ETCD_36", "ETCD_37"]) {
  if (name in process.env) process.env[`TEST_${name}`] = process.env[name];
  delete process.env[name];
}
