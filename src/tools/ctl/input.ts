/** Standard input: all of it, line by line, or a password that nobody sees. */
import { ExitCode, Failure } from "./exit.ts";

export async function readStdin(): Promise<Uint8Array> {
  const chunks: Buffer[] = [];
  for await (const chunk of process.stdin) chunks.push(Buffer.from(chunk as Uint8Array));
  return Buffer.concat(chunks);
}

/** The lines of standard input, each when it is there; a last one that has no end does not count. */
export async function* inputLines(): AsyncGenerator<string, void, void> {
  let rest = "";
  for await (const chunk of process.stdin.setEncoding("utf8")) {
    const lines = (rest + String(chunk)).split("\n");
    rest = lines.pop() ?? "";
    yield* lines;
  }
}

/** One line of standard input; what follows it stays there. Empty where nothing comes any more. */
export function nextLine(): Promise<string> {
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

/** Asks on the terminal, without showing what is typed; without one, it is a line of standard input. @throws Failure */
export async function askSecret(prompt: string): Promise<string> {
  if (!process.stdin.isTTY) return nextLine();
  process.stderr.write(prompt);
  const { createInterface } = await import("node:readline");
  const lines = createInterface({ input: process.stdin, terminal: true });
  try {
    return await new Promise((resolve, reject) => {
      lines.once("line", resolve);
      lines.once("SIGINT", () => reject(new Failure(ExitCode.interrupted, "interrupted")));
      lines.once("close", () => reject(new Failure(ExitCode.badArguments, "failed to ask password: EOF")));
    });
  } finally {
    lines.close();
    process.stderr.write("\n");
  }
}

/** For whatever needs it: it is asked for when it is first needed, and once. */
export function secretAskedOnce(prompt: string): () => Promise<string> {
  let asked: Promise<string> | undefined;
  return () => (asked ??= askSecret(prompt));
}
