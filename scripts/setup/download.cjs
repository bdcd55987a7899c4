// Downloads a file, for the setup and for the release packages.
"use strict";
const http = require("node:http");

/** A firewall may drop packets or let them trickle. A limit on the total time would also stop an ordinary slow line. */
const PROGRESS_BYTES_MIN = 250_000;

/** Resolves to the content. Gives up as soon as a period of `timeoutMs` passes with hardly any progress. */
async function download(url, timeoutMs) {
  // fetch ignores HTTPS_PROXY and NO_PROXY by default. An old Node lacks this function, and goes on without a proxy.
  const restoreProxy = http.setGlobalProxyFromEnv?.();
  const controller = new AbortController();
  let recentBytes = 0;
  const timer = setInterval(() => {
    if (recentBytes < PROGRESS_BYTES_MIN)
      controller.abort(new Error(`received only ${recentBytes} bytes in ${timeoutMs / 1000} s`));
    recentBytes = 0;
  }, timeoutMs);
  try {
    const response = await fetch(url, { signal: controller.signal });
    if (!response.ok) throw new Error(`status ${response.status}`);
    const chunks = [];
    for await (const chunk of response.body) {
      chunks.push(chunk);
      recentBytes += chunk.length;
    }
    return Buffer.concat(chunks);
  } catch (error) {
    // fetch's own message is only "fetch failed".
    const reason = controller.signal.reason ?? error.cause ?? error;
    throw new Error(`cannot download ${url} (${reason.message || reason.code})`, { cause: error });
  } finally {
    clearInterval(timer);
    controller.abort();
    restoreProxy?.();
  }
}

module.exports = { download };
