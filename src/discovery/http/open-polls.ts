/**
 * All who wait for news now: long polls, watches, pages in browsers. A client may have so many of them, and a service that
 * stops ends them as quiet ones end.
 */
import { PerClientLimit } from "../../lib/per-client-limit.ts";

export interface OpenPolls {
  readonly size: number;
  /**
   * @param client Its address. @param end Ends the poll with an empty answer.
   * @returns a function to call when it has ended; undefined: the client has as many as it may have.
   */
  add(client: string, end: () => void): (() => void) | undefined;
  /** Ends all that are open, and every later one at once. */
  endAll(): void;
}

/** @param clientMax Of one client; 0: as many as it likes. @param onCrowd Told of each client that wants more. */
export function createOpenPolls(clientMax: number, onCrowd: (client: string) => void): OpenPolls {
  const open = new Set<() => void>();
  const clients = new PerClientLimit(clientMax);
  let ended = false;
  return {
    get size() {
      return open.size;
    },
    add(client, end) {
      const places = clients.of(client);
      if (!places.take()) {
        onCrowd(client);
        return undefined;
      }
      if (ended) queueMicrotask(end);
      open.add(end);
      return () => {
        if (open.delete(end)) places.release();
      };
    },
    endAll() {
      ended = true;
      for (const end of open) end();
    },
  };
}
