/** The pages as the client listener holds them: loaded for the first browser that asks, and nothing to a node before. */
import type { IncomingMessage } from "node:http";
import type { Http2ServerRequest } from "node:http2";
import { InstallationChangedError, loadLate } from "../../../lib/installation.ts";
import { throttledLog } from "../../../lib/throttled-log.ts";
import { failRequest } from "../../../wire/net/fail-request.ts";
import { type Headers, plainError } from "../http/answer.ts";
import { type Outgoing, sendAnswer } from "../http/send.ts";
import type { Ui, UiOptions, V2Access } from "./ui.ts";

/** All pages are below it. */
export const UI_PREFIX = "/ui/";

/** A longer URL is rejected before it is parsed. */
const URL_LENGTH_MAX = 40_000;

export interface LazyUi {
  /** @param v2 Undefined: the v2 API is not served. @param extra Headers that every answer has. */
  handle(
    incoming: IncomingMessage | Http2ServerRequest,
    outgoing: Outgoing,
    v2: V2Access | undefined,
    extra: Headers,
  ): void;
  /** Ends what keeps open pages up to date. */
  close(): void;
}

export function createLazyUi(options: UiOptions): LazyUi {
  let loading: Promise<Ui> | undefined;
  let loaded: Ui | undefined;
  let isClosed = false;
  const warn = throttledLog((msg, fields) => options.logger.warn(msg, fields));
  return {
    handle(incoming, outgoing, v2, extra) {
      if ((incoming.url ?? "").length > URL_LENGTH_MAX) {
        sendAnswer(
          outgoing,
          plainError(414, `the URL of a page may have up to ${URL_LENGTH_MAX} characters`),
          extra,
        );
        return;
      }
      loading ??= loadLate(() => import("./ui.ts")).then(({ createUi }) => {
        loaded = createUi(options, v2);
        if (isClosed) loaded.close();
        return loaded;
      });
      for (let at = 0; at < extra.length; at += 2) outgoing.setHeader(extra[at] ?? "", extra[at + 1] ?? "");
      loading
        .then((ui) => ui.handle(incoming, outgoing))
        .catch((error: unknown) => {
          if (loaded === undefined) loading = undefined;
          if (error instanceof InstallationChangedError) {
            warn("cannot load the pages", { error, cause: error.cause });
            sendAnswer(outgoing, plainError(503, error.message), []);
          } else failRequest(options.logger, outgoing, error);
        });
    },
    close() {
      isClosed = true;
      loaded?.close();
    },
  };
}
