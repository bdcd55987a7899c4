/** A helper is a program whose functions the test calls, because they must run in another process. */
import type { Lab, StartOptions } from "../lab.ts";
import type { Program } from "../program.ts";

type Functions<T> = Record<keyof T, (...args: never) => unknown>;

interface Call {
  readonly id: number;
  readonly name: string;
  readonly args: readonly unknown[];
}

interface Reply {
  readonly id: number;
  readonly result: unknown;
}

/** The program ended before it responded, so the request may or may not have taken effect. */
export class ProgramEndedError extends Error {}

/** Call this in the helper. A function that throws ends the helper, and so does the end of the test's process. */
export function serveCalls<T extends Functions<T>>(functions: T): void {
  const answer = async ({ id, name, args }: Call): Promise<void> => {
    const result = await Reflect.apply(functions[name as keyof T], functions, args);
    process.send?.({ id, result } satisfies Reply);
  };
  process.on("message", (call: Call) => void answer(call)).on("disconnect", () => process.exit(0));
}

/** @template T The functions that the helper passes to `serveCalls`. */
export class Helper<T extends Functions<T>> {
  readonly program: Program;
  readonly #waiting = new Map<number, (result: unknown) => void>();
  #calls = 0;

  /** @param args The arguments of Node. */
  constructor(lab: Lab, name: string, args: readonly string[], options: StartOptions = {}) {
    this.program = lab.start(name, process.execPath, args, { ...options, hasChannel: true });
    this.program.channel.on("message", ({ id, result }: Reply) => {
      this.#waiting.get(id)?.(result);
      this.#waiting.delete(id);
    });
  }

  /** @throws ProgramEndedError if the helper ends first. Its last reply always arrives before that. */
  async call<K extends keyof T & string>(
    name: K,
    ...args: Parameters<T[K]>
  ): Promise<Awaited<ReturnType<T[K]>>> {
    const { program } = this;
    const id = this.#calls++;
    const result = new Promise((resolve) => void this.#waiting.set(id, resolve));
    // The callback ignores a broken channel, because the helper's exit follows.
    program.channel.send({ id, name, args } satisfies Call, () => undefined);
    await Promise.race([result, program.exited]);
    if (this.#waiting.delete(id))
      throw new ProgramEndedError(`${program.name} ended during ${name}\n${program.tail()}`);
    return (await result) as Awaited<ReturnType<T[K]>>;
  }
}
