/**
 * Decides whether discovered endpoints may be plain text. Neither DNS answers nor an open token are signed, so whoever
 * forges them could otherwise turn TLS off, and receive the command's data and password.
 */
import { goQuote } from "#lib/go/quote.ts";
import { CtlError, ExitCode } from "../exit.ts";
import type { CtlInvocation, GlobalValues } from "../global-flags.ts";

export const ALLOW_PLAIN =
  "if the cluster uses TLS, the answer may be forged, so name the members with --endpoints; " +
  "if it does not, add --insecure-discovery=true";

/** Whether plain endpoints are accepted. Unlike in etcdctl, any TLS flag changes the default to false. */
export function allowsInsecureDiscovery({ values, given }: CtlInvocation): boolean {
  if (given.has("insecure-discovery")) return values.insecureDiscovery;
  return !hasTlsFlags(values);
}

function hasTlsFlags({ cacert, cert, key, insecureTransport, insecureSkipTlsVerify }: GlobalValues): boolean {
  return [cacert, cert, key].some((file) => file !== "") || !insecureTransport || insecureSkipTlsVerify;
}

/**
 * Drops the endpoints without TLS, with etcdctl's message for each.
 * @param source The domain or the discovery URL that listed them.
 * @throws CtlError if none is left. etcdctl connects to 127.0.0.1 in that case, which may be another cluster.
 */
export function keepSecureEndpoints(
  urls: readonly string[],
  source: string,
  hint: string,
): readonly string[] {
  const secure = urls.filter((url) => url.startsWith("https://"));
  for (const url of urls.filter((each) => !secure.includes(each)))
    process.stderr.write(`ignoring discovered insecure endpoint ${goQuote(url)}\n`);
  if (secure.length > 0) return secure;
  throw new CtlError(ExitCode.badConnection, `${source} lists no endpoint with TLS`, hint);
}
