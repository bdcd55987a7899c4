/** The data of a release that nobody has recorded could stop opening without a test noticing. */
import { expect, test } from "vitest";
import { listFixtures, toReleaseFolder } from "#test/e2e/stored-data/fixture.ts";
import { read } from "./support/files.ts";

test("the previous release has every kind of fixture that older ones have: run `npm run record-stored-data` for it", () => {
  const previous = /^# Version (.*)\.$/m.exec(read("scripts/build-previous-release.sh"))?.[1] ?? "";
  const folder = toReleaseFolder(previous);
  const fixtures = listFixtures();
  const older = fixtures.filter(({ release }) => release.localeCompare(folder, "en", { numeric: true }) < 0);
  const recorded = fixtures.filter(({ release }) => release === folder).map(({ kind }) => kind);
  expect(older).not.toEqual([]);
  expect(recorded).toEqual(expect.arrayContaining([...new Set(older.map(({ kind }) => kind))]));
});
