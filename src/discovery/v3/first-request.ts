/**
 * Which clients were told why their token is not there. A member of etcd 3.6 that finds no size key ends with "size key not
 * found" and nothing else, but it logs the text of a call that fails, and asks once more after 2 s. So the first time it is
 * told what to do, and the second time that there is no key, which ends it. Pure.
 */

/** Beyond it the oldest is forgotten, and told once more. */
const CLIENTS_MAX = 1000;

export class FirstAsk {
  readonly #told = new Set<string>();

  /** @param client The address of its connection, which a member keeps. */
  isFirst(client: string): boolean {
    if (this.#told.delete(client)) return false;
    this.#told.add(client);
    const [oldest] = this.#told;
    if (this.#told.size > CLIENTS_MAX && oldest !== undefined) this.#told.delete(oldest);
    return true;
  }
}
