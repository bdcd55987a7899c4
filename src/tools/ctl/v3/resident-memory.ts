/** Reads a member's memory use from its metrics. */

import { EnvironmentError } from "#lib/errors.ts";
import { HttpClient } from "#wire/client/http-client.ts";
import { ZonedUrl } from "#wire/client/zoned-url.ts";
import { ExitCode, Failure } from "../exit.ts";
import type { ClusterFlags } from "./connect.ts";

const TIMEOUT_MS = 5000;
const METRIC = /^process_resident_memory_bytes (\S+)$/m;

/** Returns the resident bytes of the first endpoint. @throws Failure */
export async function residentMemory({ endpoints, cert, key, cacert }: ClusterFlags): Promise<number> {
  const [endpoint = ""] = endpoints;
  const url = new ZonedUrl(
    "/metrics",
    new ZonedUrl(/^https?:/.test(endpoint) ? endpoint : `http://${endpoint}`),
  );
  const http = HttpClient.fromFiles({ caFile: cacert, certFile: cert, keyFile: key });
  try {
    const { body } = await http.request(url, { method: "GET", timeoutMs: TIMEOUT_MS });
    const bytes = Number(METRIC.exec(body)?.[1]);
    if (bytes > 0) return bytes;
    throw new EnvironmentError("no_metric", `${url.href} does not report this metric`);
  } catch (error) {
    if (!(error instanceof EnvironmentError)) throw error;
    const hint = `${error.message}; check that ${endpoint} is a member's client URL`;
    throw new Failure(ExitCode.error, "could not read process_resident_memory_bytes", { hint });
  }
}
