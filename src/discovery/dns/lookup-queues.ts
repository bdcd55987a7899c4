/**
 * Queues the UDP queries of each network that need the registry. Node reads only 32 datagrams in a turn of the event
 * loop. If each started a lookup, a flood would wait in the socket's buffer, ahead of all other networks' queries. Pure.
 */

/** The limits for one network. */
const RUNNING_MAX = 4;
const WAITING_MAX = 512;

/** Check `isFull` before each `run`, because `run` does not enforce the limit on waiting queries. */
export class LookupQueues {
  readonly #networks = new Map<string, { running: number; readonly waiting: (() => void)[] }>();

  isFull(network: string): boolean {
    return this.#networks.get(network)?.waiting.length === WAITING_MAX;
  }

  async run<T>(network: string, lookUp: () => Promise<T>): Promise<T> {
    const queue = this.#networks.get(network) ?? { running: 0, waiting: [] };
    this.#networks.set(network, queue);
    if (queue.running < RUNNING_MAX) queue.running++;
    else await new Promise<void>((resolve) => void queue.waiting.push(resolve));
    try {
      return await lookUp();
    } finally {
      const next = queue.waiting.shift();
      if (next !== undefined) next();
      else if (--queue.running === 0) this.#networks.delete(network);
    }
  }
}
