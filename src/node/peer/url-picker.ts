/** Rotates through a peer's URLs on failure (etcd `rafthttp/urlpick.go`). Pure. */
import { must } from "#lib/assert.ts";

export class UrlPicker<T> {
  #urls: readonly T[];
  #picked = 0;

  /** @param urls At least one. */
  constructor(urls: readonly T[]) {
    this.#urls = urls;
  }

  update(urls: readonly T[]): void {
    this.#urls = urls;
    this.#picked = 0;
  }

  pick(): T {
    return must(this.#urls[this.#picked], () => "a peer has no URL");
  }

  /**
   * Moves on to the next URL, but only if `url` is still the current one. Several connections may report the same
   * failure.
   */
  markUnreachable(url: T): void {
    if (url === this.pick()) this.#picked = (this.#picked + 1) % this.#urls.length;
  }
}
