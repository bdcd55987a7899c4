/** An upgrade replaces files under running processes. See "Upgrades" in docs/internals/architecture.md. */
import { expect, test } from "vitest";
import { findMatchingLines, projectFiles } from "./support/files.ts";

/** Commands that end after one task. */
const SHORT_LIVED =
  /^src\/(?:agent\/api\/operator-access\.ts|agent\/cli\/commands\/(?:resize|status)\.ts|cli\/(?:ctl|doctor|commands\/token)\/|cli\/commands\/(?:doctor|new)\.ts)/;

/** These files load code or read installed files, but only before the process serves requests. */
const AT_START = [
  "src/agent/cli/commands/join.ts",
  "src/agent/entrance.ts",
  "src/cli/support/load-agent.ts",
  "src/agent/api/port-tls.ts",
  "src/cli/commands/node.ts",
  "src/cli/run.ts",
  "src/discovery/registry/sqlite/migrations.ts",
  "src/discovery/registry/open-registry.ts",
  "src/discovery/server.ts",
  "src/lib/files/warn-if-stale.ts",
  "src/lib/terminal/live-lines.ts",
  "src/lib/version.ts",
  "src/main.ts",
  "src/node/bootstrap/bootstrap.ts",
  "src/etcd-core/config/load-yaml.ts",
  "src/etcd-core/state/auth/bcrypt.ts",
  "src/etcd-core/state/auth/jwt-tokens.ts",
  // An agent uses these two only in the short-lived process of a job.
  "src/agent/backup/jobs/job-table.ts",
  "src/backup/backup-store.ts",
  "src/net/pki/self-signed.ts",
  "src/net/web/assets.ts",
];

/**
 * These files are allowed too: `startThread` itself, and `up` and `join`, which start whole processes and report it if
 * a start fails, and the documentation, which `LazyDocumentation` only reads before an upgrade. The build puts the
 * library that the node's pages require into the same file as the pages.
 */
const GUARDED = [
  "src/agent/member/process/spawn-member.ts",
  "src/local-cluster/local-supervisor.ts",
  "src/local-cluster/private-network.ts",
  "src/lib/start-thread.ts",
  "src/net/web/documents.ts",
  "src/net/web/lazy-documentation.ts",
  "src/node/api/ui/ui.ts",
];

const LOADS = /(?<!typeof )\bimport\((?!"node:)|createRequire\(|new Worker\(|\(PACKAGE_FOLDER/;

test("a server loads its files at the start, or with startThread", () => {
  const loading = projectFiles.filter(
    (file) =>
      /^src\/.*\.ts$/.test(file) && !SHORT_LIVED.test(file) && findMatchingLines([file], LOADS).length > 0,
  );
  expect(loading.toSorted()).toEqual([...AT_START, ...GUARDED].toSorted());
});
