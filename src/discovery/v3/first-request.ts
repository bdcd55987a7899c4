/**
 * Tracks the clients that have received an explanation for a missing token. Pure.
 *
 * Without a size key, etcd 3.6 exits with only "size key not found". If the call fails instead, it logs the error and
 * retries after 2 s. So the first request gets a helpful error, and the second gets the empty result that stops etcd.
 */

/** Beyond this number, the oldest client is forgotten and gets the explanation again. */
const CLIENTS_MAX = 1000;

export class FirstRequests {
  readonly #seen = new Set<string>();

  /** @param client The remote address of the connection, which a member reuses for its retry. */
  isFirst(client: string): boolean {
    if (this.#seen.delete(client)) return false;
    this.#seen.add(client);
    const [oldest] = this.#seen;
    if (this.#seen.size > CLIENTS_MAX && oldest !== undefined) this.#seen.delete(oldest);
    return true;
  }
}
