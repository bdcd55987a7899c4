/** Loads the documentation, and the libraries that render it, at its first request, which most servers never get. */

import type { IncomingMessage } from "node:http";
import { html } from "hono/html";
import { getLane, ownLane } from "#lib/limits/scheduler.ts";
import { isUpgraded } from "#lib/start-thread.ts";
import type { Documentation } from "./documentation.ts";
import { getRelativeRoot, type Link, renderPageResponse } from "./page.ts";

export class LazyDocumentation {
  readonly #links: readonly Link[];
  readonly #base: string;
  #loaded: Documentation | undefined;

  /** Takes the same arguments as `Documentation`. */
  constructor(links: readonly Link[], base: string) {
    this.#links = links;
    this.#base = base;
  }

  /** Like `Documentation.respond`, but responds with 503 if an upgrade has replaced the files before they were read. */
  async respond(url: string, incoming?: IncomingMessage): Promise<Response> {
    const lane = incoming ? getLane(incoming) : ownLane;
    if (this.#loaded === undefined && !isUpgraded()) await this.#load();
    if (this.#loaded !== undefined) return this.#loaded.respond(url, lane);
    const title = "The documentation needs a restart";
    const main = html`<h1>${title}</h1>
<p>quorate was upgraded or removed while this server was running, so the documentation of the running version is gone. Restart the server, or run <code>quorate docs</code> to read the installed version.</p>`;
    const root = getRelativeRoot(url, this.#base);
    return renderPageResponse({ title, main, root, links: this.#links, status: 503 });
  }

  /** An upgrade may begin while the files are read. They may then be missing, or belong to another version. */
  async #load(): Promise<void> {
    try {
      const { Documentation } = await import("./documentation.ts");
      const documentation = this.#loaded ?? new Documentation(this.#links, this.#base);
      if (!isUpgraded()) this.#loaded = documentation;
    } catch (error) {
      if (!isUpgraded()) throw error;
    }
  }
}
