/** Finds endpoints through SRV records (`--discovery-srv`) or the cluster's discovery token (`--discovery`). */

import { tokenService } from "#client/http/token-service.ts";
import { readV2 } from "#client/v2/requests.ts";
import { EnvironmentError, messageOf, RefusedError } from "#lib/errors.ts";
import { quoted } from "#lib/go/quote.ts";
import { nameServerAdvice } from "#lib/resolver.ts";
import { clientServices } from "#wire/client/client-services.ts";
import { ZonedUrl } from "#wire/client/zoned-url.ts";
import { ExitCode, Failure } from "../exit.ts";
import type { GlobalValues } from "../global-flags.ts";

/** @throws Failure */
export async function discoverEndpoints(values: GlobalValues): Promise<readonly string[]> {
  try {
    return await (values.discovery === "" ? bySrv(values) : byToken(values));
  } catch (error) {
    if (error instanceof EnvironmentError || error instanceof RefusedError)
      throw new Failure(ExitCode.error, error.message, {
        hint: error.code === "srv_lookup" ? nameServerAdvice() : "set --endpoints=HOST:PORT",
      });
    throw error;
  }
}

/** @throws EnvironmentError srv_lookup */
async function bySrv(values: GlobalValues): Promise<readonly string[]> {
  const found = await clientServices(values.discoverySrv, values.discoverySrvName);
  return found.flatMap((url) => {
    if (values.insecureDiscovery || url.startsWith("https:")) return [url];
    process.stderr.write(`ignoring discovered insecure endpoint ${quoted(url)}\n`);
    return [];
  });
}

/** A token lists only peer URLs, so this fetches the client URLs from one of the peers. */
async function byToken(values: GlobalValues): Promise<readonly string[]> {
  const { discovery, cacert: caFile, cert: certFile, key: keyFile, dialTimeout: timeoutMs } = values;
  const { url, http } = tokenService(discovery, { caFile, certFile, keyFile });
  const result = await readV2({ url, http, timeoutMs });
  if (result.type === "unavailable" && result.error !== undefined) throw result.error;
  if (result.type !== "listing")
    throw new Failure(ExitCode.error, `no cluster found at ${url.href}`, {
      hint: "reason" in result ? result.reason : "use the discovery URL that the members were started with",
    });
  const peers = result.members.flatMap(({ value }) =>
    value.split(",").map((pair) => pair.replace(/^.*?=/, "")),
  );
  const failures: string[] = [];
  for (const peer of peers) {
    try {
      const members = await http.request(new ZonedUrl("/members", new ZonedUrl(peer)), {
        method: "GET",
        timeoutMs,
      });
      const urls = (
        JSON.parse(members.body) as readonly Partial<Record<"clientURLs", readonly string[]>>[]
      ).flatMap(({ clientURLs = [] }) => clientURLs);
      if (urls.length > 0) return urls;
    } catch (error) {
      failures.push(messageOf(error));
    }
  }
  const hint = peers.length === 0 ? "no member has registered there yet" : failures.join("; ");
  throw new Failure(ExitCode.error, `no member of ${url.href} reported its client URLs`, { hint });
}
