/** Enforces the rules under "Writing" in CONTRIBUTING.md that a pattern can check. */
import { expect, test } from "vitest";
import { read, tracked } from "./support/files.ts";

/** Binary files, the licence and the examples in this file. */
const EXEMPT = /\.(?:db|png)$|^LICENSE$|^test\/conventions\/wording\.test\.ts$/;
const files = tracked.filter((file) => !EXEMPT.test(file)).map((name) => ({ name, text: read(name) }));

const FRAGMENT = /\/\*\*[\s*]+(?:Of|As|Whose|Whoever|What|Who)\b/g;

const BANNED = [
  { phrase: "for ever", advice: '"indefinitely" or "never"' },
  { phrase: "anew", advice: '"again"' },
  { phrase: "otherwise than", advice: '"unlike"' },
  { phrase: "in the place of", advice: '"instead of"' },
  { phrase: "shall", advice: '"must" or "should"' },
  { phrase: "so many", advice: "the number" },
  { phrase: "(?:is|are) told", advice: '"receives" or "gets an error"' },
  { phrase: "(?:is|are) none", advice: '"is invalid" or "does not exist"' },
  { phrase: "counts? no more", advice: '"is no longer valid"' },
  { phrase: 'too(?= ?[.;:)"`|]| \\*/|\\n\\n)', advice: '"also" before the verb' },
];

/** Matches a phrase even if a line break and a comment marker separate its words. */
function patternFor(phrase: string): RegExp {
  return new RegExp(`\\b${phrase.replaceAll(" ", "(?: |\\n[ */#]*)")}\\b`, "gi");
}

/** Returns `file:line` for each match. */
function locate(pattern: RegExp, texts = files): string[] {
  return texts.flatMap(({ name, text }) =>
    [...text.matchAll(pattern)].map(({ index }) => `${name}:${text.slice(0, index).split("\n").length}`),
  );
}

test("no doc comment begins with Of, As, Whose, Whoever, What or Who: name the subject", () => {
  expect(locate(FRAGMENT)).toEqual([]);
});

test.for(BANNED)("no text contains $phrase: write $advice", ({ phrase }) => {
  expect(locate(patternFor(phrase))).toEqual([]);
});

test("the patterns match across line breaks, and only whole words", () => {
  const sample = [{ name: "a.ts", text: "/** Offset for every key. */\n/**\n * Of a key, for\n * ever. */" }];
  expect(locate(FRAGMENT, sample)).toEqual(["a.ts:2"]);
  expect(locate(patternFor("for ever"), sample)).toEqual(["a.ts:3"]);
});
