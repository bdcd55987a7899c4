import { expect, test } from "vitest";
import { followChain, type ListedPiece } from "#agent/rules/backups/pieces.ts";

const BACKUP = { time: 0, revision: 2, lastEntry: { term: 1, index: 1 } };
const REVISIONS = [1, 2, 3, 4, 5, 6];

function makePiece(firstRevision: number, revision: number): ListedPiece {
  return { ...BACKUP, name: `${firstRevision}-${revision}`, firstRevision, revision, bytes: 1 };
}

/** Follows the pieces one revision at a time. */
function findLastRevision(listed: readonly ListedPiece[]): number {
  const later = listed.filter(({ revision }) => revision > BACKUP.revision);
  const overlaps = (a: ListedPiece, b: ListedPiece): boolean =>
    a !== b && a.firstRevision <= b.revision && b.firstRevision <= a.revision;
  const pieces = later.filter((piece) => !later.some((other) => overlaps(piece, other)));
  const isStored = (wanted: number): boolean =>
    pieces.some(({ firstRevision, revision }) => firstRevision <= wanted && wanted <= revision);
  let last = BACKUP.revision;
  while (isStored(last + 1)) last += 1;
  return last;
}

test("any three pieces lead exactly to the last revision before a gap or an overlap, which is reported", () => {
  const all = REVISIONS.flatMap((first, at) => REVISIONS.slice(at).map((last) => makePiece(first, last)));
  const chains = all.flatMap((a) => all.flatMap((b) => all.map((c) => [a, b, c])));
  const wrong = chains.find((listed) => {
    const last = findLastRevision(listed);
    const hasGap = listed.some(({ revision }) => revision > last);
    const { pieces, reach } = followChain(BACKUP, listed);
    const reportsGap = reach.problem !== undefined;
    return reach.revision !== last || findLastRevision(pieces) !== last || reportsGap !== hasGap;
  });
  expect(wrong?.map(({ name }) => name)).toBeUndefined();
});

test("a gap of one revision is named", () => {
  const { reach } = followChain(BACKUP, [makePiece(3, 3), makePiece(5, 6)]);
  expect(reach.problem).toBe("the pieces with the revisions 4 to 4 are missing");
});
