/** This version opens what every release has stored, and answers as that release did. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { QUORATE } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { FIXTURES, listFixtures, readFixture, selectComparable } from "./fixture.ts";
import { SITE_NEEDS, Site } from "./site.ts";
import { OPENERS } from "./stories/stories.ts";

test.concurrent.for(listFixtures().map(({ release, kind }) => [release, kind] as const))(
  "the fixture %s/%s opens whole",
  async ([release, kind], context) => {
    const [lab, [programs]] = openLab(context, SITE_NEEDS);
    const open = OPENERS[kind];
    if (open === undefined) throw new Error(`no story opens a fixture of the kind ${kind}`);
    const fixture = readFixture({ release, kind });
    await lab.ok("tar", ["-xzf", join(FIXTURES, release, `${kind}.tar.gz`), "--no-same-owner"]);

    const answers = await open(await Site.open(lab, QUORATE, programs), fixture as never);

    expect(fixture.answers).not.toEqual({});
    expect(selectComparable(answers, fixture.answers)).toEqual(fixture.answers);
  },
);
