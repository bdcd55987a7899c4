/** Runs the user's rclone without a shell, a terminal or our secrets, and limits its output and its time. */
import { spawn } from "node:child_process";
import type { Readable, Writable } from "node:stream";
import { EnvironmentError } from "#lib/errors.ts";
import { findProgram } from "#lib/files/find-program.ts";
import { findSetpriv } from "#lib/files/find-setpriv.ts";

/** A longer output fails. This is room for a listing of 100,000 backups. */
const OUTPUT_BYTES_MAX = 64 * 1024 * 1024;
/** Only the end of rclone's log is kept. */
const LOG_LENGTH_MAX = 16_384;
/** A command fails if it neither reads nor writes for this long, because the libraries inside rclone retry by themselves. */
const TIMEOUT_MS = 180_000;
const FLAGS = [
  // By default, rclone repeats each request 10 times and each command 3 times before it says what is wrong.
  "--retries=1",
  "--low-level-retries=3",
  "--contimeout=15s",
  "--timeout=1m",
  "--ask-password=false",
  "--interactive=false",
  "--progress=false",
];
/**
 * A typo in the name of a bucket must not create another one. These are variables instead of flags, because an older
 * rclone ignores a variable that it does not know.
 */
const VARIABLES = {
  RCLONE_AZUREBLOB_NO_CHECK_CONTAINER: "true",
  RCLONE_GCS_NO_CHECK_BUCKET: "true",
  RCLONE_S3_NO_CHECK_BUCKET: "true",
};
const OWN_VARIABLE = /^(?:QUORATE_|ETCD_|ETCDCTL_|NOTIFY_SOCKET$)/;

export interface RcloneOptions {
  /** The standard input, as a file descriptor or as chunks. */
  readonly input?: number | AsyncIterable<Uint8Array>;
  readonly timeoutMs?: number;
  readonly bytesMax?: number;
}

export class RcloneError extends EnvironmentError {
  /** Whether rclone did not find the file or the folder. */
  readonly isMissing: boolean;

  constructor(problem: string, advice: string, exitCode: number | null = null) {
    super("backup_failed", problem, { advice });
    // In rclone 1.60, `deletefile` has no exit code for a missing file.
    this.isMissing = exitCode === 3 || exitCode === 4 || problem.endsWith("is a directory or doesn't exist");
  }
}

export class Rclone {
  readonly #advice: string;
  readonly #signal: AbortSignal;
  #setpriv: readonly string[] | undefined;

  constructor(remote: string, signal: AbortSignal) {
    this.#advice = `check that the remote "${remote}" works for this user, with these RCLONE_ variables; see \`quorate docs reference/backup-storage\``;
    this.#signal = signal;
  }

  /** Runs a command to its end. @returns its output. */
  async run(args: readonly string[], options?: RcloneOptions): Promise<string> {
    const chunks = [];
    for await (const chunk of this.stream(args, options)) chunks.push(chunk);
    return Buffer.concat(chunks).toString();
  }

  /** Yields a command's output, and kills the command if the caller stops early. @throws RcloneError, or the error of `input`. */
  async *stream(
    args: readonly string[],
    { input, timeoutMs = TIMEOUT_MS, bytesMax = OUTPUT_BYTES_MAX }: RcloneOptions = {},
  ): AsyncGenerator<Buffer> {
    const child = this.#spawn(args, typeof input === "object" ? "pipe" : (input ?? "ignore"));
    const ended = new Promise((resolve) => child.once("close", resolve));
    const output = child.stdout as Readable;
    let failure: unknown;
    const fail = (error: unknown): void => {
      failure ??= error;
      child.kill("SIGKILL");
      // A child of rclone, such as ssh, may keep the pipes open.
      for (const pipe of child.stdio) pipe?.destroy();
    };
    const giveUp = (what: string): void => fail(new RcloneError(`rclone ${args[0]} ${what}`, this.#advice));
    const timer = setTimeout(() => giveUp(`has made no progress for ${timeoutMs / 1000} s`), timeoutMs);
    let log = "";
    child.stderr?.setEncoding("utf8").on("data", (text) => (log = (log + text).slice(-LOG_LENGTH_MAX)));
    child.on("error", fail);
    const feeding =
      typeof input === "object" ? feed(child.stdin as Writable, input, timer).catch(fail) : true;
    try {
      let bytes = 0;
      for await (const chunk of output as AsyncIterable<Buffer>) {
        bytes += chunk.length;
        timer.refresh();
        if (bytes > bytesMax) giveUp(`has written more than ${bytesMax} bytes`);
        else yield chunk;
      }
      await ended;
      if (child.exitCode === 0 && (await feeding)) return;
      const reason =
        findLastError(log) || `it ended with ${child.signalCode ?? `exit code ${child.exitCode}`}`;
      throw new RcloneError(`rclone ${args[0]}: ${reason}`, this.#advice, child.exitCode);
    } catch (error) {
      throw failure ?? error;
    } finally {
      clearTimeout(timer);
      child.kill("SIGKILL");
      await ended;
    }
  }

  #spawn(args: readonly string[], stdin: number | "pipe" | "ignore"): ReturnType<typeof spawn> {
    const rclone = findProgram("rclone");
    if (rclone === undefined)
      throw new EnvironmentError("program_missing", 'cannot find an executable "rclone" on the PATH', {
        advice: "install rclone (`apt install rclone` on Debian)",
      });
    this.#setpriv ??= findSetpriv();
    const commandLine = [...this.#setpriv, rclone, ...args, ...FLAGS];
    const [program = "", ...words] = commandLine;
    const inherited = Object.entries(process.env).filter(([name]) => !OWN_VARIABLE.test(name));
    return spawn(program, words, {
      env: { ...Object.fromEntries(inherited), ...VARIABLES },
      stdio: [stdin, "pipe", "pipe"],
      // Without a controlling terminal, not even ssh can ask for a password.
      detached: true,
      signal: this.#signal,
      killSignal: "SIGKILL",
    });
  }
}

/** Writes one chunk at a time, because the next one may overwrite it. @returns whether rclone has taken them all. */
async function feed(
  stdin: Writable,
  input: AsyncIterable<Uint8Array>,
  timer: NodeJS.Timeout,
): Promise<boolean> {
  // A write only fails if rclone has ended, and then its log has the better explanation.
  stdin.on("error", () => undefined);
  for await (const chunk of input) {
    if (await new Promise((resolve) => stdin.write(chunk, resolve))) return false;
    timer.refresh();
  }
  stdin.end();
  return true;
}

/** Returns the last entry of the log as one line, without the queries of URLs, which may hold a signature. */
function findLastError(log: string): string {
  const entry = log.split(/^\d{4}\/\d\d\/\d\d [\d:.]+ (?:[A-Z]+ ?: )?/m).at(-1) ?? "";
  return entry
    .replaceAll(/\?[\w-]+=[^\s"]*/g, "")
    .replaceAll(/(?:\s|-{4,})+/g, " ")
    .trim();
}
