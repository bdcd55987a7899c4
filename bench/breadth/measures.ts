/** The ways to measure one round of a row. */
import { setTimeout as delay } from "node:timers/promises";
import { KeepAliveClient } from "../keep-alive-client.ts";
import { GrpcConnection } from "../load/grpc-connection.ts";
import { Http1Connection } from "../load/http1-connection.ts";
import { checkServing } from "../load/v3-calls.ts";
import { readCpuMs, startCpuClock } from "../processes.ts";
import type { Measured } from "../rounds.ts";
import { readResidentMebibytes } from "../servers/nodes.ts";
import { type Contender, type Group, lazily, type Measure } from "./group.ts";

/** The processes whose CPU time and memory count. */
export interface Charged {
  readonly pids: readonly number[];
}

export interface Server extends Charged {
  readonly url: string;
}

/** Returns a function that gives the wall time and the CPU time since this call, for each of so many operations. */
export function startTiming({ pids }: Charged): (operations: number) => Measured {
  const readClock = startCpuClock(pids);
  const startedAt = performance.now();
  return (operations) => ({
    value: (performance.now() - startedAt) / operations,
    cpuMicros: (readClock() * 1000) / operations,
  });
}

/** @param work Resolves to the number of operations. */
export async function timeWork(target: Charged, work: () => Promise<number>): Promise<Measured> {
  const finish = startTiming(target);
  return finish(await work());
}

/** Returns the wall time of a start, and all the CPU time of its processes. @param start Resolves to their IDs. */
export async function timeStart(start: () => Promise<readonly number[]>): Promise<Measured> {
  const startedAt = performance.now();
  const pids = await start();
  return { value: performance.now() - startedAt, cpuMicros: readCpuMs(pids) * 1000 };
}

/** Lets each client repeat `work` until the time is over, and at least once. */
export function timeClients<C>(
  target: Charged,
  ms: number,
  clients: readonly C[],
  work: (client: C) => Promise<unknown>,
): Promise<Measured> {
  return timeWork(target, async () => {
    const until = performance.now() + ms;
    let operations = 0;
    const keepWorking = async (client: C): Promise<void> => {
      do {
        await work(client);
        operations++;
      } while (performance.now() < until);
    };
    await Promise.all(clients.map(keepWorking));
    return operations;
  });
}

/** Repeats work that opens its own connections. */
export function repeat<T extends Charged>(
  clients: number,
  work: (target: T) => Promise<unknown>,
): Measure<T> {
  return (target, ms) => timeClients(target, ms, Array<T>(clients).fill(target), work);
}

/** Repeats gRPC calls. The clients share one connection, as the threads of a program do. */
export function repeatCalls(
  clients: number,
  work: (connection: GrpcConnection) => Promise<unknown>,
): Measure<Server & { readonly token?: string }> {
  return async (server, ms) => {
    using connection = await GrpcConnection.open(server.url, server.token);
    // A proxy connects to its member during the first call. That has a row of its own.
    await checkServing(connection);
    return await timeClients(server, ms, Array<GrpcConnection>(clients).fill(connection), work);
  };
}

/** Repeats small HTTP requests, with a connection for each client. */
export function repeatRequests<T extends Server>(
  clients: number,
  work: (connection: Http1Connection, server: T) => Promise<unknown>,
): Measure<T> {
  return async (server, ms) => {
    using stack = new DisposableStack();
    const connections = Array.from({ length: clients }, () =>
      stack.use(new Http1Connection(new URL(server.url))),
    );
    // The first request on a connection also pays for opening it.
    await Promise.all(connections.map((connection) => work(connection, server)));
    return await timeClients(server, ms, connections, (connection) => work(connection, server));
  };
}

/** Repeats an HTTP request with a large response, without compression. It is a POST if it has a body. */
export function repeatDownload(path: string, check: (text: string) => void, body?: string): Measure<Server> {
  return async (server, ms) => {
    using client = new KeepAliveClient();
    const method = body === undefined ? "GET" : "POST";
    const download = async (): Promise<void> =>
      check((await client.send(method, server.url + path, body)).text);
    return await timeClients(server, ms, [client], download);
  };
}

export function sumMebibytes({ pids }: Charged, field?: "VmHWM"): number {
  return pids.reduce((sum, pid) => sum + readResidentMebibytes(pid, field), 0);
}

export interface Resting extends Charged {
  /** Called at the start of the measurement. Its result is called at the end, and throws unless the server has done its work. */
  readonly observe?: () => () => void;
}

export interface RestingRow {
  readonly title: string;
  readonly aimMebibytes?: number;
  readonly contenders: readonly Contender<Resting>[];
}

/** Compares the CPU time and the memory of servers without clients. They all rest at the same time, because that takes long. */
export async function compareAtRest(
  group: Group,
  rows: readonly RestingRow[],
  { settleMs, measureMs }: { readonly settleMs: number; readonly measureMs: number },
): Promise<void> {
  const toTitles = ({ title }: RestingRow) => [`${title}, CPU`, `${title}, memory`] as const;
  const selected = rows.filter((row) => toTitles(row).some((title) => group.isSelected(title)));
  const contenders = selected.flatMap((row) => row.contenders);
  // A contender that cannot start fails again below, where that is reported.
  await Promise.allSettled(contenders.map(({ start }) => start()));

  const rest = async (server: Resting) => {
    await delay(settleMs);
    const check = server.observe?.();
    const readClock = startCpuClock(server.pids);
    await delay(measureMs);
    check?.();
    return { cpu: { value: readClock() / (measureMs / 1000) }, memory: { value: sumMebibytes(server) } };
  };
  const rested = selected.map((row) => ({
    row,
    results: row.contenders.map((each) => ({ ...each, start: lazily(async () => rest(await each.start())) })),
  }));
  await Promise.allSettled(rested.flatMap(({ results }) => results.map(({ start }) => start())));

  for (const { row, results } of rested) {
    const [cpuTitle, memoryTitle] = toTitles(row);
    await group.compare({ title: cpuTitle, unit: "ms/s", rounds: 1 }, results, ({ cpu }) =>
      Promise.resolve(cpu),
    );
    const memoryRow = { title: memoryTitle, unit: "MiB", aim: row.aimMebibytes, rounds: 1 } as const;
    await group.compare(memoryRow, results, ({ memory }) => Promise.resolve(memory));
  }
}
