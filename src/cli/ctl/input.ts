/** Reads standard input: line by line, or as a password without echo. */
import { CtlError, ExitCode } from "./exit.ts";

/** Yields lines as they arrive. A last line without a newline is dropped. */
export async function* readInputLines(): AsyncGenerator<string, void, void> {
  let rest = "";
  for await (const chunk of process.stdin.setEncoding("utf8")) {
    const lines = (rest + String(chunk)).split("\n");
    rest = lines.pop() ?? "";
    yield* lines;
  }
}

/** Reads one line and leaves the rest of the input unread. Returns an empty string at the end of the input. */
export function readNextLine(): Promise<string> {
  const { stdin } = process;
  if (stdin.readableEnded) return Promise.resolve("");
  return new Promise((resolve) => {
    let read = Buffer.alloc(0);
    const end = (): void => resolve(read.toString());
    const take = (chunk: Buffer): void => {
      read = Buffer.concat([read, chunk]);
      const at = read.indexOf("\n");
      if (at === -1) return;
      stdin.off("data", take).off("end", end).pause();
      stdin.unshift(read.subarray(at + 1));
      resolve(read.toString("utf8", 0, at));
    };
    stdin.on("data", take).once("end", end).resume();
  });
}

/** Prompts without echo. Without a terminal, reads a line of standard input. @throws Failure */
export async function promptPassword(prompt: string): Promise<string> {
  if (!process.stdin.isTTY) return readNextLine();
  process.stderr.write(prompt);
  const { createInterface } = await import("node:readline");
  const lines = createInterface({ input: process.stdin, terminal: true });
  try {
    return await new Promise((resolve, reject) => {
      lines.once("line", resolve);
      lines.once("SIGINT", () => reject(new CtlError(ExitCode.interrupted, "interrupted")));
      lines.once("close", () => reject(new CtlError(ExitCode.badArguments, "failed to ask password: EOF")));
    });
  } finally {
    lines.close();
    process.stderr.write("\n");
  }
}

/**
 * Splits a user argument into name and password.
 * @param given `NAME:PASSWORD`, or only `NAME`, in which case `prompt` supplies the password.
 */
export async function readCredentials(given: string, prompt: () => Promise<string>) {
  const [name = "", password = await prompt()] = given.split(/:(.*)/s);
  return { name, password };
}
