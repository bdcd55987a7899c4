/** cloud-init accepts deploy/cloud-init, which yields the files that docs/cluster/replace.md runs under systemd. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { findProgram } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { DEPLOY } from "./files.ts";

const UNPACKED = join(DEPLOY, "../.cache/cloud-init/usr");
const INSTANCE = { v1: { local_hostname: "infra1" }, ds: { "meta-data": { "local-ipv4": "10.0.1.10" } } };

test("cloud-init renders the user data into the documented files", async (context) => {
  const [lab, cloudInit] = openLab(context, findProgram("cloud-init", [join(UNPACKED, "bin")]));
  const run = (...args: string[]): Promise<string> =>
    lab.ok(cloudInit, args, { env: { PYTHONPATH: join(UNPACKED, "lib/python3/dist-packages") } });
  writeFileSync(join(lab.dir, "instance.json"), JSON.stringify(INSTANCE));
  const rendered = await run(
    "devel",
    "render",
    "--instance-data=instance.json",
    join(DEPLOY, "cloud-init/user-data.yaml"),
  );
  writeFileSync(join(lab.dir, "rendered.yaml"), rendered);
  expect(await run("schema", "--config-file=rendered.yaml")).toContain("Valid");

  const page = readFileSync(join(DEPLOY, "../docs/cluster/replace.md"), "utf8");
  const { write_files: files } = parse(rendered) as { write_files: { path: string; content: string }[] };
  expect(files.map(({ content }) => content)).toEqual(
    Array.from(page.matchAll(/```ini\n# join\..*\n([^`]*)/g), ([, text]) => text),
  );
  for (const { path } of files) expect(page).toContain(` ${path}\n`);
});
