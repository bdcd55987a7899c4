/** `npm run record-stored-data` stores every kind of data with a release, as fixtures for test/e2e/stored-data. */
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { UsageError } from "#lib/errors.ts";
import { list, text } from "#lib/flags/flags.ts";
import { FIXTURES, type Fixture, toReleaseFolder } from "#test/e2e/stored-data/fixture.ts";
import { SITE_NEEDS, Site } from "#test/e2e/stored-data/site.ts";
import { STORIES } from "#test/e2e/stored-data/stories/stories.ts";
import type { Story } from "#test/e2e/stored-data/stories/story.ts";
import { cleanEnvironment } from "#test/support/host/clean-environment.ts";
import { runInLab } from "#test/support/lab/rig/run.ts";
import { runScript } from "./run-main.ts";

const NAMES = Object.keys(STORIES);

const FLAGS = {
  Recording: {
    checkout: text("built checkout of the release; defaults to this one", "", "DIR"),
    out: text(
      "folder for the release's fixtures; defaults to its folder in test/e2e/stored-data/fixtures",
      "",
      "DIR",
    ),
    only: list(`stories to record, of ${NAMES.join(", ")}; defaults to all`, { placeholder: "NAME" }),
  },
};

/** Writes a story's fixtures to `folder`, but only once the whole story has passed. */
async function record(site: Site, story: Story, folder: string): Promise<void> {
  const { lab } = site;
  const fixtures = new Map<string, Fixture>();
  const toCopy = (kind: string): string => site.locate(join("kept", kind));
  await story.record(site, async (kind, files, fixture) => {
    mkdirSync(toCopy(kind), { recursive: true });
    // A WAL file is 64 MB of zeros, which tar only skips if they are a hole.
    await lab.ok("cp", ["--archive", "--sparse=always", ...files, toCopy(kind)]);
    fixtures.set(kind, fixture);
  });
  mkdirSync(folder, { recursive: true });
  for (const [kind, fixture] of fixtures) {
    const options = ["--sparse", "--owner=0", "--group=0", `--directory=${toCopy(kind)}`];
    await lab.ok("tar", ["-czf", join(folder, `${kind}.tar.gz`), ...options, ...readdirSync(toCopy(kind))]);
    writeFileSync(join(folder, `${kind}.json`), `${JSON.stringify(fixture, undefined, 2)}\n`);
    console.log(`recorded ${join(folder, kind)}`);
  }
}

await runScript({ name: "record-stored-data", flags: FLAGS }, async ({ checkout, out, only }) => {
  if (SITE_NEEDS.type === "missing") throw new UsageError(SITE_NEEDS.reason);
  const [programs] = SITE_NEEDS.value;
  const unknown = only.find((name) => !NAMES.includes(name));
  if (unknown !== undefined) throw new UsageError(`unknown story "${unknown}"; use ${NAMES.join(", ")}`);
  const root = resolve(checkout || join(import.meta.dirname, ".."));
  const quorate = join(root, "bin/quorate");
  if (!existsSync(quorate))
    throw new UsageError(`${quorate} does not exist; set --checkout to a clone of quorate`);
  const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as { version: string };
  const folder = resolve(out || join(FIXTURES, toReleaseFolder(version)));

  cleanEnvironment(process.env);
  for (const [name, story] of Object.entries(STORIES)) {
    if (only.length > 0 && !only.includes(name)) continue;
    // A fixture is evidence of what a release did, so a second run never replaces it.
    if (Object.keys(story.open).some((kind) => existsSync(join(folder, `${kind}.json`)))) {
      console.log(`skipped ${name}, which ${folder} already has`);
      continue;
    }
    const hasPassed = await runInLab({}, async (lab) =>
      record(await Site.open(lab, quorate, programs), story, folder),
    );
    if (!hasPassed) return 1;
  }
  return 0;
});
