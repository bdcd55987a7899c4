/** Installs, runs and removes the .deb and the archive. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { findProgram } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { servers } from "#test/support/lab/server.ts";
import { findSessions } from "#test/support/lab/typed.ts";
import { INSTALL_PAGE, typeOnServer } from "./type-on-server.ts";

const sessions = findSessions("server").filter(({ name }) => name.startsWith(INSTALL_PAGE));
typeOnServer(sessions, servers);

test("without --test-build, no package is written from a Node that is not the official one", async (context) => {
  const [lab] = openLab(context, findProgram("dpkg"));
  const script = join(import.meta.dirname, "../../../scripts/package.ts");
  const outcome = await lab.run(process.execPath, [
    script,
    `--node-archive=${process.execPath}`,
    "--output=packages",
  ]);
  expect(outcome).toMatchObject({ code: 2, output: expect.stringContaining("not the official Node") });
  expect(readdirSync(join(lab.dir, "packages"))).toEqual([]);
});
