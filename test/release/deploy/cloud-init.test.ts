/** cloud-init accepts deploy/cloud-init. test/release/guides/machines.test.ts starts a machine from it. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { findProgram } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { DEPLOY } from "./files.ts";

const UNPACKED = join(DEPLOY, "../.cache/cloud-init/usr");

test("the user data matches cloud-init's schema", async (context) => {
  const [lab, cloudInit] = openLab(context, findProgram("cloud-init", [join(UNPACKED, "bin")]));
  const args = ["schema", `--config-file=${join(DEPLOY, "cloud-init/user-data.yaml")}`];
  const env = { PYTHONPATH: join(UNPACKED, "lib/python3/dist-packages") };
  expect(await lab.ok(cloudInit, args, { env })).toContain("Valid");
});
