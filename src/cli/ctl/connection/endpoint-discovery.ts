/** Finds endpoints through SRV records (`--discovery-srv`). */

import { resolveClientUrls } from "#etcd-api/client/resolve-client-urls.ts";
import { hasCode } from "#lib/errors.ts";
import { getNameServerAdvice } from "#lib/resolver.ts";
import { CtlError, ExitCode, formatCtlError } from "../exit.ts";
import type { GlobalValues } from "../global-flags.ts";

/** Discovers the client URLs. @throws CtlError */
export async function discoverEndpoints(values: GlobalValues): Promise<readonly string[]> {
  try {
    return await resolveClientUrls(values.discoverySrv, values.discoverySrvName);
  } catch (error) {
    const hint = hasCode(error, "srv_lookup") ? getNameServerAdvice() : "set --endpoints=HOST:PORT";
    throw new CtlError(ExitCode.error, formatCtlError(error), hint);
  }
}
