/** A fixture is two files: `RELEASE/KIND.tar.gz` has what a release stored, and `RELEASE/KIND.json` what it answered. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

export const FIXTURES = join(import.meta.dirname, "fixtures");

/** The answer to each question, as JSON. */
export type Answers = Record<string, unknown>;

/** The JSON file. A kind adds what is needed to open its data, such as the tokens or a join URL. */
export interface Fixture {
  readonly answers: Answers;
}

export interface FixtureName {
  readonly release: string;
  readonly kind: string;
}

/** The folder of 0.8.0 is `0.8`, and that of 0.8.1 is `0.8.1`. */
export function toReleaseFolder(version: string): string {
  return version.replace(/\.0$/, "");
}

/** Either file makes a fixture, so that the loss of the other one fails a test. */
export function listFixtures(): FixtureName[] {
  return readdirSync(FIXTURES).flatMap((release) => {
    const kinds = readdirSync(join(FIXTURES, release)).map((file) => file.replace(/\..*/, ""));
    return [...new Set(kinds)].map((kind) => ({ release, kind }));
  });
}

export function readFixture({ release, kind }: FixtureName): Fixture {
  return JSON.parse(readFileSync(join(FIXTURES, release, `${kind}.json`), "utf8")) as Fixture;
}

/**
 * Returns today's answers in the form in which they must equal the recorded ones. Questions that were added after the
 * recording are left out, a token may live longer than it was promised, and a waiting token has lost its server records.
 */
export function selectComparable(today: Answers, recorded: Answers): Answers {
  const isExtended = (question: string): boolean =>
    question.endsWith(": expires") && today[question] === "never";
  const isWithheld = (question: string): boolean => {
    const [, name] = /^(.+): SRV _etcd-server/.exec(question) ?? [];
    const status = today[`${name}: status`];
    return Array.isArray(status) && status[0] === "waiting" && today[question] === undefined;
  };
  return Object.fromEntries(
    Object.keys(recorded).map((question) => [
      question,
      (isExtended(question) || isWithheld(question) ? recorded : today)[question],
    ]),
  );
}
