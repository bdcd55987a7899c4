/** Owns a test's folders, ports and programs, and releases them however the test ends. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "vitest";
import { type Found, requireFound } from "./binaries.ts";
import { observe } from "./eventually.ts";
import { type Exit, LONG_WAIT_TIMEOUT_MS, Program, WAIT_TIMEOUT_MS } from "./program.ts";

/** The limit on a program's name within the name of its output file. A name can be a whole command line. */
const FILE_NAME_LENGTH = 80;

/** Where a command runs, such as a network namespace: see namespace.ts. */
export interface Place {
  /** Set if its network has no route to anything outside the test. A place may also just be a disk or a priority. */
  readonly isIsolated?: true;
  wrap(command: string, args: readonly string[]): [command: string, args: readonly string[]];
}

/** Starts commands on this machine, outside any namespace. */
export const HERE: Place = { wrap: (command, args) => [command, args] };

export interface StartOptions {
  readonly env?: Readonly<Record<string, string>>;
  readonly place?: Place | undefined;
  /** How long to wait for the program's output or exit. The default is WAIT_TIMEOUT_MS. */
  readonly patienceMs?: number;
  /** Whether the program is a Node process that takes messages: see rig/helper.ts. */
  readonly hasChannel?: boolean;
}

export interface Finished extends Exit {
  readonly output: string;
}

export class Lab {
  /** An empty folder of this test's own. */
  readonly dir = mkdtempSync(join(tmpdir(), "quorate-lab-"));
  readonly #programs: Program[] = [];
  readonly #releasers: (() => unknown)[] = [];
  readonly #closers: (() => unknown)[] = [];
  readonly #shared = new Set<Lab>();

  /** Starts a program that is stopped, at the latest, when the test ends. */
  start(name: string, command: string, args: readonly string[], options: StartOptions = {}): Program {
    const [file, argv] = options.place === undefined ? [command, args] : options.place.wrap(command, args);
    const program = new Program(name, file, argv, {
      env: { ...process.env, ...options.env },
      cwd: this.dir,
      patienceMs: options.patienceMs ?? WAIT_TIMEOUT_MS,
      hasChannel: options.hasChannel ?? false,
    });
    this.#programs.push(program);
    return program;
  }

  /** Runs a program to its end. */
  async run(command: string, args: readonly string[], options: StartOptions = {}): Promise<Finished> {
    const program = this.start(`${command} ${args.join(" ")}`, command, args, options);
    const exit = await program.waitForExit();
    this.#programs.splice(this.#programs.indexOf(program), 1);
    observe(`${program.name} ended with ${exit.signal ?? exit.code}\n${program.output}`);
    return { ...exit, output: program.output };
  }

  /** Runs a program that must succeed. @returns its output, without the last newline. */
  async ok(command: string, args: readonly string[], options: StartOptions = {}): Promise<string> {
    const { code, output } = await this.run(command, args, options);
    if (code !== 0) throw new Error(`${command} ${args.join(" ")} ended with ${code}\n${output}`);
    return output.trimEnd();
  }

  /** Called when the test ends, before the programs are stopped. */
  beforeClose(release: () => unknown): void {
    this.#releasers.push(release);
  }

  /** Called when the test ends, after the programs have been stopped, last registered first. */
  onClose(close: () => unknown): void {
    this.#closers.push(close);
  }

  /** Includes the programs of a shared lab in `formatTails`. */
  includeTailsFrom(other: Lab): void {
    this.#shared.add(other);
  }

  /** Returns the last output of each program. */
  formatTails(): string {
    return [...this.#shared, this]
      .flatMap((lab) => lab.#programs.map((program) => program.tail()))
      .join("\n");
  }

  /** Saves each program's full output to a file, for debugging. */
  saveOutputs(dir: string): void {
    mkdirSync(dir, { recursive: true });
    for (const [at, { name, output }] of this.#programs.entries())
      writeFileSync(
        join(dir, `${at + 1} ${name.replaceAll("/", "_").slice(0, FILE_NAME_LENGTH)}.log`),
        output,
      );
  }

  async close(): Promise<void> {
    for (const release of this.#releasers) await release();
    // The test is over, so a clean shutdown is unnecessary.
    await Promise.all(this.#programs.map(async (program) => program.stop("SIGKILL")));
    for (const close of this.#closers.toReversed()) await close();
    rmSync(this.dir, { recursive: true, force: true });
  }
}

/**
 * Opens a lab that closes with the test. If `needed` is absent, the test is skipped or fails: see `requireFound`.
 * A failing test prints the last output of the lab's programs.
 */
export function openLab<T>(context: TestContext, needed: Found<T>): readonly [lab: Lab, needed: T] {
  const value = requireFound(context, needed);
  const lab = new Lab();
  context.onTestFailed(() => console.error(lab.formatTails()));
  // On a busy disk, deleting a clone with its node_modules can take longer than the usual limit for a hook.
  context.onTestFinished(() => lab.close(), LONG_WAIT_TIMEOUT_MS);
  return [lab, value];
}
