/** Loads the web UI at its first request, so that a node does not pay for it at start-up. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { loadLate } from "#lib/load-late.ts";
import { failRequest } from "#net/server/fail-request.ts";
import { type HeaderList, plainError } from "../http/response.ts";
import { sendResponse } from "../http/send.ts";
import { History, SAMPLE_INTERVAL_MS } from "./history.ts";
import type { Ui, UiOptions } from "./ui.ts";
import type { V2Access } from "./v2-keys.ts";

/** A longer URL is rejected before it is parsed. */
const URL_LENGTH_MAX = 40_000;

export class LazyUi {
  readonly #options: UiOptions;
  /** Sampled from the start, so that the charts are filled when a page opens. */
  readonly #history = new History();
  readonly #sampler = setInterval(() => this.#sample(), SAMPLE_INTERVAL_MS).unref();
  #loading: Promise<Ui> | undefined;
  #loaded: Ui | undefined;
  #isClosed = false;

  constructor(options: UiOptions) {
    this.#options = options;
    this.#sample();
  }

  /**
   * Serves a request under `/ui/`.
   * @param v2 Undefined if the v2 API is disabled.
   * @param extra Headers that are added to every response.
   */
  handle(
    incoming: IncomingMessage,
    outgoing: ServerResponse,
    v2: V2Access | undefined,
    extra: HeaderList,
  ): void {
    if ((incoming.url ?? "").length > URL_LENGTH_MAX) {
      sendResponse(
        outgoing,
        plainError(414, `the URL is too long; the limit is ${URL_LENGTH_MAX} characters`),
        extra,
      );
      return;
    }
    this.#loading ??= loadLate(() => import("./ui.ts")).then((module) => {
      this.#loaded = new module.Ui(this.#options, v2, this.#history);
      if (this.#isClosed) this.#loaded.close();
      return this.#loaded;
    });
    for (let at = 0; at < extra.length; at += 2) outgoing.setHeader(extra[at] ?? "", extra[at + 1] ?? "");
    this.#loading
      .then((ui) => ui.handle(incoming, outgoing))
      .catch((error: unknown) => {
        if (this.#loaded === undefined) this.#loading = undefined;
        failRequest(this.#options.logger, outgoing, error);
      });
  }

  close(): void {
    this.#isClosed = true;
    clearInterval(this.#sampler);
    this.#loaded?.close();
  }

  #sample(): void {
    const { kv, backend } = this.#options.v3.machine;
    this.#history.add({
      at: performance.now(),
      size: backend.size,
      changes: kv.revision,
      reads: kv.counts.ranges,
    });
  }
}
