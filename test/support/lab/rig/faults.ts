/** The faults that any server can suffer, and the loop that injects one fault after another. */
import type { Program } from "../program.ts";

export interface Server {
  readonly name: string;
  /** The latest start. */
  readonly program: Program;
  restart(): Promise<void>;
}

export interface Fault {
  readonly name: string;
  /** Causes the fault, waits for `hold` and repairs it. */
  during(hold: () => Promise<void>): Promise<void>;
}

export interface Schedule {
  /** Waits while a fault is in effect. */
  readonly hold: () => Promise<void>;
  /** Waits until the servers have recovered from a fault. */
  readonly recover?: () => Promise<void>;
  /** Waits before the next fault. */
  readonly rest: () => Promise<void>;
  /** Gets each fault's name when it begins. */
  readonly onFault?: (name: string) => void;
}

/** A fault with the `performance.now()` times of its beginning and of the recovery. */
export type Injected<F> = F & { readonly from: number; readonly to: number };

/** Injects one fault at a time, and leaves none in effect. */
export async function injectFaults<F extends Fault>(
  faults: Iterable<F>,
  { hold, recover, rest, onFault }: Schedule,
): Promise<Injected<F>[]> {
  const injected: Injected<F>[] = [];
  for (const fault of faults) {
    const from = performance.now();
    onFault?.(fault.name);
    await fault.during(hold);
    await recover?.();
    injected.push({ ...fault, from, to: performance.now() });
    await rest();
  }
  return injected;
}

export function createFault(name: string, cause: () => unknown, repair: () => unknown): Fault {
  return {
    name,
    async during(hold) {
      await cause();
      await hold();
      await repair();
    },
  };
}

export function stop(signal: "SIGKILL" | "SIGTERM", ...servers: readonly Server[]): Fault {
  return createFault(
    `${signal} ${servers.map(({ name }) => name).join(", ")}`,
    () => Promise.all(servers.map(({ program }) => program.stop(signal))),
    () => Promise.all(servers.map((server) => server.restart())),
  );
}

export function freeze(server: Server): Fault {
  return createFault(
    `pause ${server.name}`,
    () => server.program.kill("SIGSTOP"),
    () => server.program.kill("SIGCONT"),
  );
}

/** Returns a fault whose victim is only found when it begins, such as the current leader. */
export function aimAt<S>(
  name: string,
  findVictim: () => S | Promise<S>,
  create: (victim: S) => Fault,
): Fault {
  return { name, during: async (hold) => create(await findVictim()).during(hold) };
}
