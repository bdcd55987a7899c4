/** The reporter of the tests. A green run prints one screen, and a red run prints its failures last. */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { DefaultReporter, type TestCase, type TestModule, type TestSpecification } from "vitest/node";

/** `.ci/run` adds up its steps from this file, which holds `PASSED FAILED SKIPPED`. */
const COUNTS_FILE = join(import.meta.dirname, "../.cache/test-counts.txt");

const PROGRESS_INTERVAL_MS = 10_000;
/** The summary repeats each failure in full. */
const FAILURE_LINES_MAX = 20;

export class TestReporter extends DefaultReporter {
  #files = { total: 0, done: 0 };
  #startedAt = 0;
  #printedAt = 0;

  override onTestRunStart(specifications: readonly TestSpecification[]): void {
    super.onTestRunStart(specifications);
    this.#files = { total: specifications.length, done: 0 };
    this.#startedAt = performance.now();
    this.#printedAt = this.#startedAt;
  }

  /** vitest only shows its progress on a terminal, so a pipe or a CI log gets a line now and then. */
  override onTestModuleEnd(module: TestModule): void {
    super.onTestModuleEnd(module);
    this.#files.done++;
    const now = performance.now();
    if (this.isTTY || now - this.#printedAt < PROGRESS_INTERVAL_MS) return;
    this.#printedAt = now;
    const seconds = Math.round((now - this.#startedAt) / 1000);
    this.log(`${this.#files.done} of ${this.#files.total} test files done after ${seconds} s`);
  }

  /** Prints no list of files. `--reporter=verbose` shows every test. */
  protected override printTestModule(): void {}

  /** Reports a failure at once, because a run can take over an hour and prints no summary if it is interrupted. */
  override onTestCaseResult(test: TestCase): void {
    super.onTestCaseResult(test);
    const result = test.result();
    if (result.state !== "failed") return;
    this.log(`Failed: ${test.module.relativeModuleId} > ${test.fullName}`);
    for (const { message, diff = "" } of result.errors)
      for (const line of `${message}\n${diff}`.trim().split("\n", FAILURE_LINES_MAX)) this.log(`  ${line}`);
  }

  override onTestRunEnd(...args: Parameters<DefaultReporter["onTestRunEnd"]>): void {
    const [modules, unhandled] = args;
    const results = modules.flatMap((module) => [...module.children.allTests()].map((test) => test.result()));
    const count = (state: string): number => results.filter((result) => result.state === state).length;

    const reasons = results.flatMap((result) => (result.state === "skipped" && result.note) || []);
    for (const [reason, { length }] of Map.groupBy(reasons, String))
      this.log(`Skipped ${length}, because ${reason}`);

    // A test that is still pending after an aborted run counts as failed, and so does a file that did not load.
    const failed = count("failed") + count("pending") + unhandled.length + modules.filter(didNotLoad).length;
    mkdirSync(dirname(COUNTS_FILE), { recursive: true });
    writeFileSync(COUNTS_FILE, `${count("passed")} ${failed} ${count("skipped")}\n`);
    super.onTestRunEnd(...args);
  }
}

function didNotLoad(module: TestModule): boolean {
  return module.errors().length > 0;
}
