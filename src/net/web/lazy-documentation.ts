/** Reads the documentation at its first request, which most servers never get. */

import type { IncomingMessage } from "node:http";
import { html } from "hono/html";
import { getLane, ownLane } from "#lib/limits/scheduler.ts";
import { isUpgraded } from "#lib/start-thread.ts";
import { Documentation } from "./documentation.ts";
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
  respond(url: string, incoming?: IncomingMessage): Promise<Response> {
    if (this.#loaded === undefined && !isUpgraded()) {
      const documentation = new Documentation(this.#links, this.#base);
      // The upgrade may have begun while the files were read.
      if (!isUpgraded()) this.#loaded = documentation;
    }
    if (this.#loaded !== undefined) return this.#loaded.respond(url, incoming ? getLane(incoming) : ownLane);
    const title = "The documentation needs a restart";
    const main = html`<h1>${title}</h1>
<p>quorate was upgraded or removed while this server was running, so the documentation of the running version is gone. Restart the server, or run <code>quorate docs</code> to read the installed version.</p>`;
    const root = getRelativeRoot(url, this.#base);
    return renderPageResponse({ title, main, root, links: this.#links, status: 503 });
  }
}
