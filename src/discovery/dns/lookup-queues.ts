/**
 * Queues the UDP queries that need the registry, with one queue for each client network. Node reads only 32 datagrams
 * per turn of the event loop. If each datagram started a lookup, a flood would pile up in the socket's buffer and delay
 * the queries of all other networks. Pure.
 */

/** The limits for one network. */
const RUNNING_MAX = 4;
const WAITING_MAX = 512;
/**
 * The limit for all networks together. The main thread handles lookups in order, so a new network's lookup waits for up
 * to this many others.
 */
const TOTAL_RUNNING_MAX = 32;

interface Queue {
  running: number;
  readonly waiting: (() => void)[];
}

/** Check `isFull` before each `run`, because `run` does not enforce the limit on waiting queries. */
export class LookupQueues {
  readonly #networks = new Map<string, Queue>();
  /**
   * The queues that are held back only by the total limit, in the order in which they run next. Networks that were idle
   * go first.
   */
  readonly #ready = { idle: new Set<Queue>(), busy: new Set<Queue>() };
  #running = 0;

  isFull(network: string): boolean {
    return this.#networks.get(network)?.waiting.length === WAITING_MAX;
  }

  async run<T>(network: string, lookUp: () => Promise<T>): Promise<T> {
    const queue = this.#networks.get(network) ?? { running: 0, waiting: [] };
    this.#networks.set(network, queue);
    if (queue.running < RUNNING_MAX && this.#running < TOTAL_RUNNING_MAX) this.#countStart(queue);
    else
      await new Promise<void>((resolve) => {
        if (queue.waiting.push(resolve) === 1 && queue.running === 0) this.#ready.idle.add(queue);
        else this.#markIfReady(queue);
      });
    try {
      return await lookUp();
    } finally {
      this.#running--;
      if (--queue.running === 0 && queue.waiting.length === 0) this.#networks.delete(network);
      this.#markIfReady(queue);
      this.#startNext();
    }
  }

  #markIfReady(queue: Queue): void {
    const { idle, busy } = this.#ready;
    if (queue.waiting.length > 0 && queue.running < RUNNING_MAX && !idle.has(queue)) busy.add(queue);
  }

  #startNext(): void {
    const { idle, busy } = this.#ready;
    const turns = idle.size > 0 ? idle : busy;
    const [queue] = turns;
    if (queue === undefined) return;
    turns.delete(queue);
    this.#countStart(queue);
    queue.waiting.shift()?.();
    this.#markIfReady(queue);
  }

  #countStart(queue: Queue): void {
    queue.running++;
    this.#running++;
  }
}
