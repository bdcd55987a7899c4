/**
 * Decides whether a proxy presents its certificate at the members' client ports. It would do so on behalf of every client,
 * and so let into the cluster whoever it lets in itself. Pure.
 */
import { boolean } from "#lib/flags/flags.ts";
import type { ListenUrl } from "#lib/flags/go-url.ts";

interface ProxyListeners {
  readonly proxyLendsCert: boolean;
  readonly listenClientUrls: readonly ListenUrl[];
  readonly listenClientHttpUrls: readonly ListenUrl[];
}

export const LEND_CERT_FLAG = boolean(
  "let a proxy present its certificate to the members even for clients that have none",
);

export const ADVISE_ON_LENDING =
  "listen only on https, with --cert-file, --key-file and --trusted-ca-file, or set --proxy-lend-cert to let everybody " +
  "who reaches the proxy use its certificate";

/**
 * Returns a listen URL because of which the proxy must withhold its certificate, if there is one. A Unix socket does not
 * count, because its file's permissions decide who connects.
 * @param isDemandedByTls Whether the https listeners demand a client certificate.
 */
export function findOpenListener(config: ProxyListeners, isDemandedByTls: boolean): ListenUrl | undefined {
  if (config.proxyLendsCert) return undefined;
  return [...config.listenClientUrls, ...config.listenClientHttpUrls].find(
    ({ scheme }) => scheme === "http" || (scheme === "https" && !isDemandedByTls),
  );
}
