/**
 * Runs many `quorate ctl` commands in one process, to save Node's start-up time. It prints the port that it listens on.
 * Each request is the PID of a stand-in process (`host.ts`), which supplies arguments, variables, and standard streams
 * as descriptors 4, 5 and 6. The stand-in exits with the code in the reply.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { closeSync, createReadStream, openSync, readFileSync, writeSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { createInterface } from "node:readline";
import { type Readable, Writable } from "node:stream";
import { inspect } from "node:util";
import { runCli } from "#cli/run.ts";

/** The parts of `process` that each command sees as its own. */
interface CommandProcess {
  readonly env: Readonly<Record<string, string>>;
  readonly stdin: Readable;
  readonly stdout: Writable;
  readonly stderr: Writable;
  readonly exit: (code: number) => void;
}

const lines = new AsyncLocalStorage<CommandProcess>();

for (const name of ["env", "stdin", "stdout", "stderr", "exit"] as const) {
  const own: unknown = process[name];
  Object.defineProperty(process, name, { get: () => lines.getStore()?.[name] ?? own });
}

const server = createServer((socket) => {
  createInterface(socket).once("line", (pid) => {
    void runCommand(`/proc/${pid}`).then((code) => socket.end(`${code}\n`));
  });
});
server.listen(0, "127.0.0.1", () => console.log(`port ${(server.address() as AddressInfo).port}`));

/** Runs the command of a stand-in process, and returns its exit code. */
async function runCommand(caller: string): Promise<number> {
  // Skip the shell and its script.
  const argv = readNulSeparated(`${caller}/cmdline`).slice(2);
  const env = Object.fromEntries(
    readNulSeparated(`${caller}/environ`).map((word) => word.split(/=(.*)/s, 2)),
  );
  const stdout = openOutput(`${caller}/fd/5`);
  const stderr = openOutput(`${caller}/fd/6`);
  // The reader may have exited. The command handles errors on standard output itself.
  stderr.on("error", () => undefined);
  let input: Readable | undefined;
  const code = await new Promise<number>((exit) => {
    const line: CommandProcess = {
      env,
      // It is opened on first use, because other commands may have an input that cannot be opened.
      get stdin() {
        return (input ??= createReadStream("", { fd: openSync(`${caller}/fd/4`, "r") }));
      },
      stdout,
      stderr,
      exit,
    };
    lines.run(line, () => {
      runCli(["ctl", ...argv]).then(exit, (error: unknown) => {
        stderr.write(`${inspect(error)}\n`);
        exit(1);
      });
    });
  });
  for (const file of [input, stdout, stderr]) file?.destroy();
  return code;
}

const readNulSeparated = (file: string): string[] => readFileSync(file, "utf8").split("\0").slice(0, -1);

/** Writes at once, so that both kinds of output keep their order. */
function openOutput(file: string): Writable {
  const fd = openSync(file, "a");
  return new Writable({
    write(chunk: Uint8Array, _encoding, done) {
      try {
        for (let at = 0; at < chunk.length;) at += writeSync(fd, chunk, at);
        done();
      } catch (error) {
        done(error as Error);
      }
    },
    destroy(error, done) {
      closeSync(fd);
      done(error);
    },
  });
}
