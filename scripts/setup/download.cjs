// Downloads a file, for the setup and for the release packages.
"use strict";
const http = require("node:http");
const https = require("node:https");

/** A firewall may drop packets or let them trickle. A limit on the total time would also stop an ordinary slow line. */
const PROGRESS_BYTES_MIN = 250_000;
const REDIRECTS_MAX = 5;

/** Resolves to the content. Gives up as soon as a period of `timeoutMs` passes with hardly any progress. */
async function download(url, timeoutMs) {
  const controller = new AbortController();
  let recentBytes = 0;
  const timer = setInterval(() => {
    if (recentBytes < PROGRESS_BYTES_MIN)
      controller.abort(new Error(`received only ${recentBytes} bytes in ${timeoutMs / 1000} s`));
    recentBytes = 0;
  }, timeoutMs);
  try {
    const response = await get(new URL(url), { signal: controller.signal, timeout: timeoutMs });
    if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`);
    const chunks = [];
    for await (const chunk of response) {
      chunks.push(chunk);
      recentBytes += chunk.length;
    }
    return Buffer.concat(chunks);
  } catch (error) {
    const reason = controller.signal.reason ?? error;
    throw new Error(`cannot download ${url} (${reason.message || reason.code})`, { cause: error });
  } finally {
    clearInterval(timer);
    controller.abort();
  }
}

/**
 * Resolves to the response after any redirects. It does not use fetch, because under Node 22, a running program cannot
 * make fetch follow HTTPS_PROXY. A Node before 22.21 ignores `proxyEnv`, and connects directly.
 * @param options The signal cannot interrupt the wait for a silent proxy, so that needs `timeout`, in milliseconds.
 */
async function get(url, options, redirectsLeft = REDIRECTS_MAX) {
  const client = url.protocol === "https:" ? https : http;
  const agent = new client.Agent({ proxyEnv: process.env });
  const response = await new Promise((resolve, reject) => {
    client.get(url, { ...options, agent }, resolve).on("error", reject);
  });
  const { statusCode, headers } = response;
  const isRedirect = statusCode >= 300 && statusCode < 400 && headers.location !== undefined;
  if (!isRedirect || redirectsLeft === 0) return response;
  response.destroy();
  return get(new URL(headers.location, url), options, redirectsLeft - 1);
}

module.exports = { download };
