/** Runs before each test file. The modules that it imports run only once in each process. */
import { flushCompileCache } from "node:module";
import { configureGlobal } from "fast-check";
import { afterAll, beforeAll, beforeEach, chai, vi } from "vitest";
import "./equal-bytes.ts";
import { setDefaultAutoSelectFamilyAttemptTimeout } from "node:net";
import { SEED } from "./seed.ts";
import { settleWallClock } from "./settle-wall-clock.ts";
import { deleteTemporaryFolders } from "./temporary-folder.ts";

// chai's proxy slows every assertion down to catch misspelled matchers, which the type check catches anyway.
chai.config.useProxy = false;
configureGlobal({ seed: SEED });

// If localhost has two addresses, Node abandons the first after a fraction of a second. On a busy machine, it would drop
// a connection that has already succeeded, and then fail on the address where nobody listens.
setDefaultAutoSelectFamilyAttemptTimeout(30_000);

beforeEach(settleWallClock);
afterAll(deleteTemporaryFolders);

// Node would write its cache only when a worker ends, so each worker would strip the types of all sources again.
beforeAll(() => flushCompileCache());

// The next file may run in this process, and must not inherit a stopped clock or a stubbed variable.
afterAll(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
});

// vitest has read this variable by now, and it must not change the output that tests expect.
delete process.env["NO_COLOR"];
